// Package lowpriority owns the scheduling priority of long computations, such as reading a large
// zone. Their threads run in the scheduler's idle class, where any waking thread preempts them. A
// busy machine would starve them, so after a time limit they continue in short slices with at least
// a quarter of a CPU. Leaving the idle class needs CAP_SYS_NICE; without it, they use short slices
// from the start.
//
// Invariant: a thread whose priority was lowered never runs any other goroutine.
package lowpriority
