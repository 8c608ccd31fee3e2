"""The live view of `play --browser`: a page that sends commands to the session, and draws what they do."""
