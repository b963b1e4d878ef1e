AllCops:
  TargetRubyVersion: 3.1
  NewCops: disable
  SuggestExtensions: false
Layout/LineLength:
  Max: 140
Metrics:
  Enabled: false
Style/StringLiterals:
  EnforcedStyle: double_quotes
# A cache's `fetch` takes no default value.
Style/RedundantFetchBlock:
  Enabled: false
