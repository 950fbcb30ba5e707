"""apiextensions.k8s.io/v1: CustomResourceDefinitions."""

from windlass_kinds.apiextensions.v1.definition import KINDS

__all__ = ["KINDS"]
