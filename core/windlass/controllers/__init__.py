"""The essential controllers, which delete dependents and the content of Namespaces, and what all controllers share."""

WITHOUT = {
    "garbagecollector": "dependents outlive their owners, and foreground and orphan deletions never finish",
    "namespace": "the deletion of a Namespace never finishes",
}
"""What happens without each essential controller."""
