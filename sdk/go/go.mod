module flowfabric

go 1.27
