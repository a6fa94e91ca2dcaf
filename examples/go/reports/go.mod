module reports

go 1.26

require ftqueue v0.0.0

replace ftqueue => ../../../clients/go
