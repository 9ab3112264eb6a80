"""The deadlines of the Python cases. lib.sh puts this folder in PYTHONPATH."""
import os


def scaled(seconds):
    """Applies the factor that all deadlines of the tests share."""
    return seconds * int(os.environ.get("QFS_DEADLINE_FACTOR") or 1)
