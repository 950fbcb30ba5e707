greeting: hello
isBroken: false # the new pods never become ready
hasExtra: true
