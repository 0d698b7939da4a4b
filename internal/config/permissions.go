package config

import (
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"geodns/internal/base/problem"
)

// hasFileModes is false on Windows, where Go reports the mode 666 for every writable file.
const hasFileModes = runtime.GOOS != "windows"

// ExposedSecrets returns the warnings about secrets that other users can access. They don't stop the
// server, because git checkouts and Kubernetes volumes have such modes by default. It looks at the modes
// again, so that a chmod ends a warning without a reload.
func (c *Config) ExposedSecrets() (list []problem.Problem) {
	for _, w := range c.Warnings {
		if w.SecretFile != "" && openToOthers(w.SecretFile) && !inPrivateDir(w.SecretFile) {
			list = append(list, problem.Problem{Code: problem.SecretExposed, Text: w.Error()})
		}
	}
	return list
}

// checkPermissions checks the TLS key, and the configuration itself if it has inline secrets.
func (r *reader) checkPermissions(c *Config) {
	if c.TLS.InUse() {
		r.checkSecretFile("tls.key", c.TLS.Key)
	}
	const text = "is accessible to all local users; run \"chmod o= %s\" and chgrp it to the server's group, or use %s"
	if i := slices.IndexFunc(r.keys, func(e keyEntry) bool { return confidential(e.secret) }); i >= 0 {
		r.checkMode(r.keys[i].prefix+".secret", r.name, text, r.name, "secret-file")
	}
	if i := slices.IndexFunc(r.checks, func(e checkEntry) bool { return confidential(e.password) }); i >= 0 {
		r.checkMode(r.checks[i].prefix+".password", r.name, text, r.name, "password-file")
	}
	if i := slices.IndexFunc(r.checks, func(e checkEntry) bool { return len(e.Headers) > 0 }); i >= 0 {
		r.checkMode(r.checks[i].prefix+".headers", r.name, text, r.name, "headers-file")
	}
}

// confidential reports whether a secret is set, and is not one of those published in
// zones/geodns.yaml, which no file mode can protect.
func confidential(secret string) bool {
	return !slices.Contains([]string{
		"", "sample", "d2ViIG1hY2hpbmVzIG9mIGZhcm0uZXhhbXBsZSwgMzI=", "YXBpIG1hY2hpbmVzIG9mIGZhcm0uZXhhbXBsZSwgMzI=",
	}, secret)
}

func (r *reader) checkSecretFile(key, file string) {
	if isSealedFile(file) {
		return
	}
	r.checkMode(key, file, "%s is accessible to all local users; run \"chmod o= %[1]s\" and chgrp it to the server's group", file)
}

// checkMode warns if a file's mode lets other users read or write it. It follows symbolic links.
func (r *reader) checkMode(key, file, format string, args ...any) {
	if r.judgesAccess() && openToOthers(file) {
		r.warnKey(key, format, args...)
		r.warnings[len(r.warnings)-1].SecretFile = file
	}
}

// judgesAccess reports whether to warn about files that other users can access. The modes in a clone say nothing about
// those on the server, and chmod may not change them, as on a Windows drive in WSL.
func (r *reader) judgesAccess() bool {
	return hasFileModes && !r.noSecrets
}

func openToOthers(file string) bool {
	info, err := os.Stat(file)
	return err == nil && info.Mode().Perm()&0o006 != 0
}

// inPrivateDir reports whether a directory above the file's real path keeps other users out.
func inPrivateDir(file string) bool {
	path, err := filepath.Abs(file)
	if err == nil {
		path, err = filepath.EvalSymlinks(path)
	}
	for err == nil && path != filepath.Dir(path) {
		path = filepath.Dir(path)
		if info, err := os.Stat(path); err == nil && info.Mode().Perm()&0o001 == 0 {
			return true
		}
	}
	return false
}
