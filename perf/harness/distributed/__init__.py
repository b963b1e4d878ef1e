"""Helpers for measurements that need several servers at once."""
