"""Reviews: a client asks the server who a user is, or what the user may do."""
