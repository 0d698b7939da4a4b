package control

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"geodns/internal/base/problem"
)

// NotServedError reports a zone that this server does not serve.
type NotServedError struct{ Zone string }

// Error implements the error interface.
func (e *NotServedError) Error() string {
	return "zone " + e.Zone + " is not served here; run geodns zone status to list the zones"
}

// History lists the known versions of a zone.
type History struct {
	Zone   string `json:"zone"`
	Serial uint32 `json:"serial"` // current serial
	// Versions is sorted newest first.
	Versions []Version `json:"versions"`
	// More is set if older versions were omitted.
	More bool `json:"more"`
}

// Version describes one version of a zone and its origin.
type Version struct {
	Serial uint32    `json:"serial"`
	From   uint32    `json:"from"` // previous serial
	At     time.Time `json:"at"`
	Origin string    `json:"origin"` // file, transfer, update, command
	By     string    `json:"by"`     // author: a file, key, primary or user
	Note   string    `json:"note"`
	// Rollback is set if geodns zone rollback made it. Only the overview uses it.
	Rollback bool `json:"-"`
	// Commit is the git commit that was checked out just before, if that is known. Only the overview uses it.
	Commit string `json:"-"`
	// Added and Deleted count records, without the SOA.
	Added   int `json:"added"`
	Deleted int `json:"deleted"`
	// Initial is set if the history begins with this version.
	Initial bool `json:"whole"`
	// DiffOmitted is set if the diff is not stored.
	DiffOmitted bool `json:"cut"`
	// Reachable is set if the version can be exported or rolled back to.
	Reachable bool `json:"reachable"`
}

// ZoneChange is the diff that produced a version. Each list holds up to MaxLines records in master
// file format, SOA first.
type ZoneChange struct {
	Version
	Zone       string   `json:"zone"`
	Del        []string `json:"del"`
	Add        []string `json:"add"`
	DelAll     int      `json:"del-all"` // count before truncation
	AddAll     int      `json:"add-all"`
	Incomplete bool     `json:"incomplete"` // a list was truncated
}

// MaxLines limits the records in each list of a ZoneChange.
const MaxLines = 100_000

// ExportRequest holds the options of an export.
type ExportRequest struct {
	// Serial selects a version. If nil, the current version is exported.
	Serial *uint32
	// Stripped omits steering records. All includes the _state records, such as those for drains.
	Stripped, All bool
}

// WriteResult is the result of writing a zone to its zone file.
type WriteResult struct {
	Zone    string `json:"zone"`
	File    string `json:"file"`
	Serial  uint32 `json:"serial"`
	Records int    `json:"records"`
	// Same is set if the file was already up to date.
	Same bool `json:"same"`
}

// KindRisky is the Incident.Kind for a change that looks like a mistake.
const KindRisky = "risky-change"

// KindOpened is the Incident.Kind for a private zone that has been opened to everyone.
const KindOpened = "zone-opened"

// KindDropped is the Incident.Kind for records from dynamic updates that a zone file has deleted.
const KindDropped = "updates-dropped"

// RollbackRequest is the body of POST /v1/zones/NAME/rollback.
type RollbackRequest struct {
	Serial uint32 `json:"serial"`
	DryRun bool   `json:"dry-run"`
	// Force accepts a risky change.
	Force bool `json:"force,omitempty"`
}

// RollbackResult is the result of a rollback or its dry run.
type RollbackResult struct {
	Zone   string `json:"zone"`
	To     uint32 `json:"to"`     // serial rolled back to
	Before uint32 `json:"before"` // serial before the rollback
	After  uint32 `json:"after"`  // serial after the rollback
	// Del and Add are truncated lists of the records removed and added, excluding the SOA. DelAll
	// and AddAll are the totals.
	Del    []string `json:"del"`
	Add    []string `json:"add"`
	DelAll int      `json:"del-all"`
	AddAll int      `json:"add-all"`
	SOA    bool     `json:"soa"` // SOA fields other than the serial changed
	// DelDynamic counts the removed records that dynamic updates may have added.
	DelDynamic int `json:"del-dynamic"`
	// Same is set if the current version has the same content, so nothing was done.
	Same   bool `json:"same"`
	DryRun bool `json:"dry-run"`
	// File is the path of the zone file, if any. After the rollback, the file differs from the
	// served zone.
	File string `json:"file"`
	// Merged is set if the zone accepts updates, so file edits are merged into it. Otherwise the
	// file replaces the zone when it is next read.
	Merged bool `json:"merged"`
	// OnlyUpdates is set if the file has no rolled-back edits that could return.
	OnlyUpdates bool `json:"only-updates"`
	// Warnings lists the zone's risky changes that are in service afterwards.
	Warnings []string `json:"warnings,omitempty"`
	// WarningCommands is as in Reload.
	WarningCommands []string `json:"warning-commands,omitempty"`
	// Workflow is "git" if the server pulls its zone files.
	Workflow problem.Workflow `json:"workflow,omitempty"`
}

// RestoreRequest is the body of POST /v1/zones/NAME/restore.
type RestoreRequest struct {
	// FromFile restores from the zone file instead of the salvaged records.
	FromFile bool `json:"from-file"`
	DryRun   bool `json:"dry-run"`
}

// RestoreResult is the result of a restore or its dry run.
type RestoreResult struct {
	Zone    string `json:"zone"`
	Lost    uint32 `json:"lost"`   // last serial served before the loss
	Serial  uint32 `json:"serial"` // serial after the restore
	Records int    `json:"records"`
	// File is the file written, or empty if the zone already has one or needs none.
	File     string `json:"file"`
	FromFile bool   `json:"from-file"`
	DryRun   bool   `json:"dry-run"`
	// Added and Removed are the edits of the zone file that are merged into the restored version.
	Added   RecordList `json:"added,omitzero"`
	Removed RecordList `json:"removed,omitzero"`
	// OnlyInFile and OnlyServed are the differences that remain.
	OnlyInFile RecordList `json:"only-in-file,omitzero"`
	OnlyServed RecordList `json:"only-served,omitzero"`
	// FileError says why the zone file is not loaded.
	FileError string `json:"file-error,omitempty"`
	// Shared is true if the other servers of fleet.servers take the restored version in place of theirs.
	Shared bool `json:"shared,omitempty"`
	// Workflow is "git" if the server pulls its zone files.
	Workflow problem.Workflow `json:"workflow,omitempty"`
}

// RecordList holds the first records of a list, and counts them all.
type RecordList struct {
	First []string `json:"first"`
	All   int      `json:"all"`
}

// History returns the newest n versions of a zone.
func (c *Client) History(ctx context.Context, name string, n int) (h History, err error) {
	return h, c.do(ctx, http.MethodGet, zonePath(name, "history")+"?n="+strconv.Itoa(n), nil, &h)
}

// Change returns the diff that produced a version.
func (c *Client) Change(ctx context.Context, name string, serial uint32) (v ZoneChange, err error) {
	return v, c.do(ctx, http.MethodGet, zonePath(name, "history")+"/"+fmt.Sprint(serial), nil, &v)
}

// Export writes a zone as a master file.
func (c *Client) Export(ctx context.Context, name string, o ExportRequest, w io.Writer) error {
	v := url.Values{"stripped": {strconv.FormatBool(o.Stripped)}, "all": {strconv.FormatBool(o.All)}}
	if o.Serial != nil {
		v.Set("serial", fmt.Sprint(*o.Serial))
	}
	return c.exchange(ctx, http.MethodGet, zonePath(name, "export")+"?"+v.Encode(), nil, func(body io.Reader) error {
		n, err := io.Copy(w, body)
		if err == nil && n >= maxResponse {
			err = errors.New("the zone exceeds the 1 GiB response limit")
		}
		if err != nil {
			return fmt.Errorf("the export is incomplete: %w", err)
		}
		return nil
	})
}

func zonePath(name, what string) string { return "/v1/zones/" + url.PathEscape(name) + "/" + what }

const (
	defaultVersions = 20
	maxVersions     = 100_000
)

func (h *Handlers) history(r *http.Request) (any, error) {
	n := defaultVersions
	if text := r.URL.Query().Get("n"); text != "" {
		var err error
		if n, err = strconv.Atoi(text); err != nil || n < 1 || n > maxVersions {
			return nil, fmt.Errorf("n=%q: expected a number from 1 to %d", text, maxVersions)
		}
	}
	return h.History(r.PathValue("name"), n)
}

func (h *Handlers) change(r *http.Request) (any, error) {
	serial, err := readSerial(r.PathValue("serial"))
	if err != nil {
		return nil, err
	}
	return h.Change(r.PathValue("name"), serial)
}

func (h *Handlers) export(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	o := ExportRequest{Stripped: q.Get("stripped") == "true", All: q.Get("all") == "true"}
	if text := q.Get("serial"); text != "" {
		serial, err := readSerial(text)
		if err != nil {
			respond(w, nil, err)
			return
		}
		o.Serial = &serial
	}
	write, err := h.Export(r.PathValue("name"), o)
	if err != nil {
		respond(w, nil, err)
		return
	}
	w.Header().Set("Content-Type", "text/dns") // RFC 4027
	allowSlowResponse(w)
	if err := write(w); err != nil {
		panic(http.ErrAbortHandler) // a partial export must not look complete
	}
}

func readSerial(text string) (uint32, error) {
	n, err := strconv.ParseUint(text, 10, 32)
	if err != nil {
		return 0, fmt.Errorf("%q is not a valid serial: expected a number from 0 to 4294967295", text)
	}
	return uint32(n), nil
}
