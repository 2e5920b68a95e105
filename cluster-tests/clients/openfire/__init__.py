"""The replay of requests that were recorded against Openfire."""
