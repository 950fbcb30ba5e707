"""What users add to the API at run time: custom resources, aggregated APIs, webhooks and admission policies."""
