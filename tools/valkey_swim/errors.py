"""The failures that the tool expects. Their text is written for the operator."""


class Failure(Exception):
    """Something that a command reports instead of crashing."""


class ErrorReply(Failure):
    """The server has refused a command. The text is its whole reply, including the error code."""


class NoReply(Failure):
    """The server could not be reached, or its reply did not arrive. It may have run the command nevertheless."""
