"""A production-like deployment under disruptions. See README.md in this folder."""
