package term

import (
	"fmt"
	"io"
	"time"

	"github.com/schollz/progressbar/v3"
)

// ProgressBar shows the progress of reading files, but only on a terminal.
type ProgressBar struct {
	w     io.Writer
	shown *progressbar.ProgressBar
	on    bool
}

// NewProgressBar returns a bar that draws on w, if that is a terminal.
func NewProgressBar(w io.Writer) *ProgressBar { return &ProgressBar{w: w, on: IsTerminal(w)} }

// Update shows how much of the stage is done.
func (b *ProgressBar) Update(done, total int64) {
	if !b.on {
		return
	}
	if b.shown == nil {
		b.shown = progressbar.NewOptions64(total,
			progressbar.OptionSetWriter(b.w), progressbar.OptionSetDescription("reading"),
			progressbar.OptionShowBytes(true), progressbar.OptionSetWidth(30),
			progressbar.OptionThrottle(100*time.Millisecond), progressbar.OptionClearOnFinish())
	}
	if b.shown.GetMax64() != total {
		b.shown.ChangeMax64(total)
	}
	// A terminal write error must not fail the command.
	_ = b.shown.Set64(done)
}

// End ends the display of progress.
func (b *ProgressBar) End() {
	if b.shown != nil {
		_ = b.shown.Finish()
		_ = b.shown.Clear()
	}
}

// Hide removes the bar until the next update, so that text can be printed.
func (b *ProgressBar) Hide() {
	if b.shown != nil {
		_ = b.shown.Clear()
	}
}

// Stage prints the name of a phase that has no progress bar.
func (b *ProgressBar) Stage(what string) {
	if b.on {
		fmt.Fprintf(b.w, "%s...\n", what)
	}
}
