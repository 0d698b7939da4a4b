package cli

import (
	"io"

	"geodns/internal/analyze/querylog"
)

// ReadQueries reads a query log with its rotated files, or standard input if file is "-".
func ReadQueries(stdin io.Reader, file string, keep querylog.Keep) (*querylog.Log, error) {
	if file == "-" {
		return keep.ReadLog(stdin, "standard input")
	}
	return keep.ReadFiles(file)
}
