"""State machines as users write them, for the tests of several packages."""
