module flowfabric

go 1.24
