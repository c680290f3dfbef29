"""Replays stored runs on the local code, for `App.check` and the commands `check` and `debug`."""
