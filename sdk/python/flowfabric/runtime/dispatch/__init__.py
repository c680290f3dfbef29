"""Claims runs and gives them slots. `dispatcher` connects all the other parts."""
