//go:build linux

package geo

import (
	"context"
	"io"

	"geodns/internal/base/lists"
	"geodns/internal/config"
	"geodns/internal/tools/geo/download"
	"geodns/internal/tools/join"
)

// JoinDownloads returns the downloads of geodns geo update. It prints nothing, because join has its own output.
func JoinDownloads(cfg *config.Config) ([]join.Download, error) {
	jobs, err := downloads(cfg, io.Discard)
	update := geoUpdate{timeout: downloadTimeout}
	return lists.Map(jobs, func(job *download.Job) join.Download {
		return join.Download{File: job.File, Run: func(ctx context.Context) error { return update.renew(ctx, job, io.Discard) }}
	}), err
}
