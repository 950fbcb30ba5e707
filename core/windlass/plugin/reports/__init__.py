"""Read the PluginReports that all processes publish; see docs/extend/plugins.md."""

from windlass.plugin.reports.comparing import Finding, compare_reports, mark_stale

__all__ = ["Finding", "compare_reports", "mark_stale"]
