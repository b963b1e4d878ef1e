"""Scenarios for perf/distributed: those that need several servers at once, or a second build to compare with."""
