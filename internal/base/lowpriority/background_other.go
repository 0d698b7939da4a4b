//go:build !linux

package lowpriority

import "time"

// Run calls f. There are no queries to yield to.
func Run(_ time.Duration, f func()) { f() }
