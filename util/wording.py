"""Phrases that the messages of all commands share."""


def counted(count: int, noun: str) -> str:
    """Format a count with its noun, such as `1 key` or `1,200 keys`."""
    return f"{count:,} {noun}{'' if count == 1 else 's'}"


def reason_of(error: OSError) -> str:
    """Return the OS error text in lower case, for use inside a sentence."""
    return (error.strerror or str(error)).lower()


def size_text(size: int) -> str:
    """Format a number of bytes, such as `1.5 GB`."""
    unit, name = next(
        (each for each in ((10**12, "TB"), (10**9, "GB"), (10**6, "MB")) if size >= each[0]), (1000, "kB")
    )
    return f"{size / unit:.{1 if unit <= size < 10 * unit else 0}f} {name}"
