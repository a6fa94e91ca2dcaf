AllCops:
  TargetRubyVersion: 3.1
  NewCops: enable
  SuggestExtensions: false
  Exclude: ['stubs/**/*']
# One function for each rule reads better here than many short ones.
Metrics:
  Enabled: false
