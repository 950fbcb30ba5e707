"""Compare CEL with kube-apiserver's: the values of expressions, which ones are rejected, and their estimated costs."""
