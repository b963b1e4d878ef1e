"""What perf/run, perf/compare and perf/plots are made of.

In reading order: `scenario` (what is measured, as data), `lineup` and `servers` (who is measured), `hosts` (where),
`load` and `tools` (the load generators),
`counters` (what the kernel counted), `kinds` (how each kind of scenario is measured), `session` (who takes turns when),
`results` (the JSON file), `table`, `targets`, `comparison`, `budgets`, `charts`, `page`, `readme`, `published` (what is made of it).
`command` is what the scripts share.
"""
