"""What can be known of a running node, for people and programs that watch it: figures, health, and a live page.

Clients notice nothing of it: actors count nothing for it that they would not need anyway. What takes time is measured
at the seams between them (`seams`), and all else is looked up when somebody asks (`figures`).
"""
