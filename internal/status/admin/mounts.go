package admin

import (
	"path/filepath"
	"slices"

	"geodns/internal/base/osfile"
	"geodns/internal/base/problem"
)

// MountProblems lists the mounted files and directories that the server reads, and that the host has replaced.
// It starts from the mounts, so its cost does not grow with the number of zones.
func (pc *ProblemCollector) MountProblems() (list []problem.Problem) {
	for _, point := range osfile.DeletedMounts() {
		if !pc.Dir.Reads(point) && !pc.configReads(point) {
			continue
		}
		p := problem.Problem{
			Code: problem.MountReplaced,
			Text: point + " is mounted as a single file, and was replaced or deleted on the host: geodns still reads the old file",
			Remedy: "mount the directory instead of the file (in Kubernetes, without subPath), " +
				"then restart the container",
		}
		if osfile.IsDir(point) {
			p.Text = "the mounted directory " + point + " was replaced or deleted on the host: geodns cannot see the new files"
			p.Remedy = "mount its parent directory instead (in Kubernetes, without subPath), then restart the container"
		}
		list = append(list, p)
	}
	return list
}

// configReads reports whether a mount point is geodns.yaml, a file that it names, or the directory of such a file.
func (pc *ProblemCollector) configReads(point string) bool {
	files := append(pc.Settings.Config().InputFiles(), pc.ConfigFile)
	return slices.ContainsFunc(files, func(file string) bool {
		return realPath(file) == point || realPath(filepath.Dir(file)) == point
	})
}

// realPath returns a path as the table of mounts has it, or "" if it does not exist.
func realPath(path string) string {
	path, _ = filepath.Abs(path)
	path, _ = filepath.EvalSymlinks(path)
	return path
}
