package main

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"geodns/internal/config"
)

// Scripts and systemd units rely on these exit codes.
const (
	exitOK      = 0
	exitFailure = 1
	exitUsage   = 2
	exitConfig  = 78 // EX_CONFIG in sysexits.h
)

// usageError marks an invalid command line.
type usageError struct{ error }

// asUsage marks err as the result of an invalid command line.
func asUsage(err error) error { return usageError{err} }

// usagef returns the error for an invalid command line.
func usagef(format string, args ...any) error { return asUsage(fmt.Errorf(format, args...)) }

// findUsageCause returns the error that asUsage has marked, or nil.
func findUsageCause(err error) error {
	usage, _ := errors.AsType[usageError](err)
	return usage.error
}

// flagError is the cause of a usage error if a flag could not be parsed.
type flagError struct{ error }

func (e flagError) Unwrap() error { return e.error }

// commandError is the cause of a usage error if a subcommand does not exist.
type commandError struct{ name string }

func (e commandError) Error() string { return fmt.Sprintf("unknown command %q", e.name) }

// troubleError marks a failure of a command that, like diff(1), keeps exit code 1 for its result.
type troubleError struct{ error }

func (e troubleError) Unwrap() error { return e.error }

// asTrouble gives err the exit code 2, for a command whose exit code 1 is a result.
func asTrouble(err error) error { return troubleError{err} }

// errReported marks a failure that the command has already printed.
var errReported = errors.New("failed")

// failedIf returns err, or errReported if err is nil and failed is set.
func failedIf(failed bool, err error) error {
	if err == nil && failed {
		return errReported
	}
	return err
}

// report prints err, if any, with its hints, and returns its exit code. With -o json it uses the control socket's
// error format.
func report(stderr io.Writer, cmd *cobra.Command, err error, hints ...string) int {
	output := cmd.Flags().Lookup("output")
	isJSON := output != nil && output.Value.String() == "json"
	var invalid config.Errors
	command := cmd.CommandPath()
	text, code := fmt.Sprintf("%s: %v", command, err), exitFailure
	switch {
	case err == nil:
		return exitOK
	case errors.Is(err, errReported):
		if !isJSON && len(hints) > 0 {
			fmt.Fprintln(stderr, cleanLines(strings.Join(hints, "\n")))
		}
		return exitFailure
	case errors.As(err, new(usageError)):
		text, code = fmt.Sprintf("%s: %v; see %s --help", command, err, command), exitUsage
	case errors.As(err, &invalid):
		text, code = invalid.Error(), exitConfig
	}
	if errors.As(err, new(troubleError)) {
		code = exitUsage
	}
	text = strings.Join(append([]string{text}, hints...), "\n")
	if isJSON {
		_ = encode(stderr, struct {
			Error string `json:"error"`
			Code  int    `json:"code"`
		}{text, code})
		return code
	}
	fmt.Fprintln(stderr, cleanLines(text))
	return code
}
