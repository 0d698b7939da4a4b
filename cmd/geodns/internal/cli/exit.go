package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/term"
	"geodns/internal/config"
)

// Scripts and systemd units rely on these exit codes.
const (
	ExitOK      = 0
	ExitFailure = 1
	ExitUsage   = 2
	ExitConfig  = 78 // EX_CONFIG in sysexits.h
)

// usageError marks an invalid command line.
type usageError struct{ error }

// AsUsage marks err as the result of an invalid command line.
func AsUsage(err error) error { return usageError{err} }

// Usagef returns the error for an invalid command line.
func Usagef(format string, args ...any) error { return AsUsage(fmt.Errorf(format, args...)) }

// FindUsageCause returns the error that AsUsage has marked, or nil.
func FindUsageCause(err error) error {
	usage, _ := errors.AsType[usageError](err)
	return usage.error
}

// FlagError is the cause of a usage error if a flag could not be parsed.
type FlagError struct{ error }

func (e FlagError) Unwrap() error { return e.error }

// CommandError is the cause of a usage error if a subcommand does not exist.
type CommandError struct{ Name string }

func (e CommandError) Error() string { return fmt.Sprintf("unknown command %q", e.Name) }

// troubleError marks a failure of a command that, like diff(1), keeps exit code 1 for its result.
type troubleError struct{ error }

func (e troubleError) Unwrap() error { return e.error }

// AsTrouble gives err the exit code 2, for a command whose exit code 1 is a result.
func AsTrouble(err error) error { return troubleError{err} }

// ErrReported marks a failure that the command has already printed.
var ErrReported = errors.New("failed")

// FailedIf returns err, or ErrReported if err is nil and failed is set.
func FailedIf(failed bool, err error) error {
	if err == nil && failed {
		return ErrReported
	}
	return err
}

// Report prints err, if any, with its hints, and returns its exit code. With -o json it uses the control socket's
// error format.
func Report(stderr io.Writer, cmd *cobra.Command, err error, hints ...string) int {
	output := cmd.Flags().Lookup("output")
	isJSON := output != nil && output.Value.String() == "json"
	var invalid config.Errors
	command := cmd.CommandPath()
	text, code := fmt.Sprintf("%s: %v", command, err), ExitFailure
	switch {
	case err == nil:
		return ExitOK
	case errors.Is(err, ErrReported):
		if !isJSON && len(hints) > 0 {
			fmt.Fprintln(stderr, term.CleanLines(strings.Join(hints, "\n")))
		}
		return ExitFailure
	case errors.As(err, new(usageError)):
		text, code = fmt.Sprintf("%s: %v; see %s --help", command, err, command), ExitUsage
	case errors.As(err, &invalid):
		text, code = invalid.Error(), ExitConfig
	}
	if errors.As(err, new(troubleError)) {
		code = ExitUsage
	}
	text = strings.Join(append([]string{text}, hints...), "\n")
	if isJSON {
		_ = term.PrintJSON(stderr, struct {
			Error string `json:"error"`
			Code  int    `json:"code"`
		}{text, code})
		return code
	}
	fmt.Fprintln(stderr, term.CleanLines(text))
	return code
}

// PrintFileError prints errors that start with a file position. It adds no prefix, so that an
// editor can jump to them.
func PrintFileError(stderr io.Writer, err error) error {
	fmt.Fprintln(stderr, term.CleanLines(err.Error()))
	return ErrReported
}

// WarnOfEach prints each warning on standard error.
func WarnOfEach(cmd *cobra.Command, warnings []string) {
	for _, text := range warnings {
		term.Notef(cmd.ErrOrStderr(), "warning: %s\n", text)
	}
}
