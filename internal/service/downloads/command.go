package downloads

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"geodns/internal/base/child"
	"geodns/internal/base/humanize"
)

// errOtherSettings means that the command succeeded without writing a file that the server waits for.
var errOtherSettings = errors.New("the configuration file has other downloads than the running server")

// RunCommand runs geodns geo update. Its error has what the command printed, which never includes a secret.
func RunCommand(ctx context.Context, configFile string) error {
	cmd := exec.CommandContext(ctx, "/proc/self/exe", "geo", "update", "--config", configFile)
	cmd.Args[0] = os.Args[0]
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // so that it leaves no temporary file
	cmd.WaitDelay = time.Second
	var printed strings.Builder
	cmd.Stderr = &printed
	err := child.Run(cmd)
	if err == nil || printed.Len() == 0 {
		return err
	}
	text := strings.ReplaceAll(strings.TrimSpace(printed.String()), "\n", "; ")
	return errors.New(humanize.Clip(humanize.Text(text), 500, "..."))
}
