"""Explains a failing container by comparing its error with its spec and the cluster.

`wordings` classifies the lines of a log, whatever program wrote them. The module for each class then looks for the setting
that explains the error. What the spec or the cluster confirms is stated, and anything else is a guess and is worded as one.
`explanation` puts the steps together, and `secrecy` keeps the values of Secrets out of the result.

A log is untrusted text. It is classified by searching for fixed phrases, lines are cut before any regular expression sees
them, and no proposed command contains a word from it.
"""
