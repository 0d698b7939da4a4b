//go:build !(linux || darwin || windows) || 386 || arm || mips || mipsle

package main

import _ "embed"

// The socket options and file leases that geodns uses exist only on 64-bit Linux; macOS and
// Windows get the commands that work on files. The embedded file is
// deliberately missing: go build looks for it before compiling, so it prints this name instead
// of hundreds of undefined symbols.
//
//go:embed geodns-needs-64-bit-Linux
var _ string
