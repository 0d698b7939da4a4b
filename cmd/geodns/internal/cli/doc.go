// Package cli holds what the commands share: exit codes, the checks of arguments, common flags, and Remote, which reaches
// the running server.
package cli
