"""The inputs and checks for fuzzing our own parsers. The campaign `parsers` runs them."""
