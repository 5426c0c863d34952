"""The commands `status` and `top`, which show the health of a cluster."""
