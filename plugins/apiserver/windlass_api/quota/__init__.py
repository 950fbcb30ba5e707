"""Enforcement of ResourceQuotas."""
