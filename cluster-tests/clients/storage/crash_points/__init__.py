"""Enumerates the states that a crash could leave, after ALICE (Pillai et al., OSDI 2014)."""
