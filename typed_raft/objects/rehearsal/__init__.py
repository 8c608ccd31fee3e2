"""The trial of a deployment: the code of a call reads and replaces each stored value, and nothing is saved.

The plan is the difference between the stored JSON and that of the value which a method would get. So it shows what the
migrations and the reader really do, including their mistakes.
"""
