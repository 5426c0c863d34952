"""The command `switch`, which guides the migration to the module and back."""
