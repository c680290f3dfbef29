"""Remote commands and events, which travel as short-lived runs."""
