"""Long scripts, and clients that time out during them."""
