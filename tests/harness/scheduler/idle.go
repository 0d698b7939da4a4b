//go:build linux

package main

import (
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// clockTick is the unit of /proc/stat.
const clockTick = 10 * time.Millisecond

// readIdleTime returns how long the CPUs that this process may use have been idle, in sum. It returns 0 if that
// is unknown, so the machine seems busy.
func readIdleTime() (idle time.Duration) {
	var usable unix.CPUSet
	text, err := os.ReadFile("/proc/stat")
	if err != nil || unix.SchedGetaffinity(0, &usable) != nil {
		return 0
	}
	_, perCPU, _ := strings.Cut(string(text), "\n") // the first line has the total of all CPUs
	for line := range strings.Lines(perCPU) {
		var cpu, busy, ticks int
		_, err := fmt.Sscanf(line, "cpu%d %d %d %d %d", &cpu, &busy, &busy, &busy, &ticks)
		if err == nil && usable.IsSet(cpu) {
			idle += time.Duration(ticks) * clockTick
		}
	}
	return idle
}
