Improvements: {}
Limits: {}
