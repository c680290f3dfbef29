"""Implements `./dev dist`, which writes all files of a release into one folder."""
