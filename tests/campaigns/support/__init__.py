"""The clients, programs and checks that belong to single campaigns."""
