module ftqueue

go 1.26
