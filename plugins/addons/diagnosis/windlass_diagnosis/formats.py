"""Rewords problems for objects that a manifest format has generated, with the `Wording` that the format supplies."""

import re
from collections.abc import Mapping
from dataclasses import replace

from windlass import Obj, ObjView
from windlass.aio import contained
from windlass.logs import get_logger
from windlass_diagnosis.hooks import Wording
from windlass_diagnosis.owners import top_owner_of
from windlass_diagnosis.problem import Finding, Pending
from windlass_diagnosis.reader import ClusterReader

VERBATIM = ("log: ", "raised at: ", "also logged: ", "message: ", "output: ", "response: ", "it runs: ")
"""Evidence with these labels quotes the application."""
MAX_WARNINGS = 5
_KEPT = r'"[^"]*"|`windlass [^`]*`|(?<![\w`])/[\w./-]+'
_LOGS = re.compile(r"`windlass logs pod/\S+ -n \S+ -c ([\w-]+)(?: --previous)?`")
_FIELD = re.compile(r"`(?!windlass )[a-z]+[A-Z.][^`]*`")
_SENTENCE_END = re.compile(r"(?<=[.?]) (?=[A-Z`])")
_LINK = re.compile(r"^(?:Or:? |Otherwise: )(.)")
log = get_logger(__name__)


async def wording_of(obj: ObjView, cluster: ClusterReader) -> Wording | None:
    """Return the wording for an object, or for the workload that manages it. A hook that fails gives none."""
    managed = await top_owner_of(dict(obj), cluster)
    key = managed["metadata"].get("uid") or str(managed["metadata"])
    if key not in cluster.wordings:
        cluster.wordings[key] = _from_hook(managed, cluster)
    wording: Wording | None = cluster.wordings[key]
    return wording


def reworded(problem: Finding, wording: Wording) -> Finding:
    """Return a finding in a format's words, with the warnings of its last apply. Pure."""
    terms = _Terms(wording.terms)
    if isinstance(problem, Pending):
        return Pending(terms.replace(problem.message, is_sentence=False))
    fix = _LOGS.sub(lambda found: wording.logs.get(found[1], found[0]), wording.fixes.get(problem.reason, problem.fix))
    guess = "If so: " if fix.startswith("If so: ") else ""
    sentences = _SENTENCE_END.split(fix.removeprefix(guess))
    sentences = [terms.replace(sentence) for sentence in sentences if terms.can_express(sentence)]
    # If the first sentence was left out, the next one must not begin with "Or" or "Otherwise".
    fix = _LINK.sub(lambda found: found[1].upper(), " ".join(sentences)) or f"Correct {wording.title} in its file."
    evidence = []
    for line in problem.evidence:
        if line.startswith(VERBATIM):
            evidence.append(line)
        elif terms.can_express(line):
            evidence.append(terms.replace(line, is_sentence=False))
    if not problem.extends:
        evidence += [f"apply warned: {warning}" for warning in wording.warnings[:MAX_WARNINGS]]
    return replace(problem, cause=terms.replace(problem.cause), fix=guess + fix, evidence=evidence)


class _Terms:
    """Replaces terms in one pass, the longest first. Quoted names, paths and commands stay as they are."""

    def __init__(self, terms: Mapping[str, str | None]) -> None:
        ordered = sorted(terms, key=len, reverse=True)
        self._replacements = [terms[term] for term in ordered]
        # A sentence may begin with any term, but `Service` and `service` differ.
        patterns = (
            f"[{term[0]}{term[0].upper()}]{re.escape(term[1:])}" if term[:1].islower() else re.escape(term)
            for term in ordered
        )
        groups = (r"(?<![\w-])({})(?![\w-])".format(pattern.replace(r"\*", r"[\w.-]*\w")) for pattern in patterns)
        self._pattern = re.compile("|".join([*groups, _KEPT]))

    def replace(self, text: str, *, is_sentence: bool = True) -> str:
        result = self._pattern.sub(lambda found: self._replacement(found) or found[0], text)
        return result[:1].upper() + result[1:] if is_sentence else result

    def can_express(self, text: str) -> bool:
        """Return whether the format has words for all the terms and the fields of Kubernetes in a text."""
        has_all = all(self._replacement(found) is not None for found in self._pattern.finditer(text))
        return has_all and not _FIELD.search(self._pattern.sub("", text))

    def _replacement(self, found: re.Match[str]) -> str | None:
        # Each term has one group. What matches _KEPT has none, and stays as it is.
        return self._replacements[found.lastindex - 1] if found.lastindex else found[0]


def _from_hook(obj: Obj, cluster: ClusterReader) -> Wording | None:
    try:
        with contained():
            wording = cluster.wording_hook(obj=obj)
        if wording is None or isinstance(wording, Wording):
            return wording
    except Exception:
        if "wording of plugins" not in cluster.skipped:
            log.exception("diagnosis_wording_failed")
    cluster.skip("wording of plugins", "diagnosis_wording must return a Wording or None; see the API server's log")
    return None
