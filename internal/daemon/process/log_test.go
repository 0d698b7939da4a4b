package process

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"

	"geodns/internal/config"
)

func TestLogger(t *testing.T) {
	tests := []struct {
		format config.LogFormat
		want   string
	}{
		{config.FormatText, `level=WARN msg="look here" n=1`},
		{config.FormatJSON, `"level":"WARN","msg":"look here","n":1`},
		{config.FormatAuto, `"level":"WARN","msg":"look here","n":1`}, // not a terminal
	}
	for _, tt := range tests {
		var out bytes.Buffer
		var level slog.LevelVar
		log := NewLogger(&out, false, config.Log{Level: slog.LevelWarn, Format: tt.format}, &level)
		log.Info("not logged")
		log.Warn("look here", "n", 1)
		if got := out.String(); !strings.Contains(got, tt.want) || strings.Contains(got, "not logged") {
			t.Errorf("%s: logged %q, want %q alone", tt.format, got, tt.want)
		}
		level.Set(slog.LevelDebug)
		if !log.Enabled(context.Background(), slog.LevelDebug) {
			t.Errorf("%s: the level does not follow its variable", tt.format)
		}
	}
}
