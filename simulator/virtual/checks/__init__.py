"""Who looks at a world as a whole, while it is played and when it is over."""
