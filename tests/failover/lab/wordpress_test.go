package lab

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/thirdparty"

	"golang.org/x/sys/unix"
)

// This file runs Debian's WordPress without a page cache, and meters it.

// wordPressConfig serves every node of a run. Scheduled tasks are off, because they would add to the probes' cost.
const wordPressConfig = `<?php
define('DB_HOST', 'localhost:' . $_SERVER['NODE_DIR'] . '/db.sock');
define('DB_PASSWORD', '');
define('WP_CONTENT_DIR', $_SERVER['NODE_DIR'] . '/content');
define('WP_HOME', 'https://www.example.org');
define('WP_SITEURL', WP_HOME);
define('DISABLE_WP_CRON', true);
define('WP_HTTP_BLOCK_EXTERNAL', true);
`

const wordPressInstaller = `<?php
$_SERVER['NODE_DIR'] = __DIR__;
$_SERVER['HTTP_HOST'] = 'www.example.org';
define('WP_INSTALLING', true);
// The installation must neither send mail nor request a page.
function wp_new_blog_notification() {}
require '/usr/share/wordpress/wp-load.php';
add_filter('pre_http_request', fn() => new WP_Error('offline'));
require ABSPATH . 'wp-admin/includes/upgrade.php';
wp_install('Example', 'admin', 'admin@example.org', true);
`

// fpmConfig takes a directory. No worker ever exits, so /proc has all of the CPU time.
const fpmConfig = `[global]
error_log = %[1]s-php.log
[www]
listen = %[1]s/php.sock
pm = static
pm.max_children = 2
`

// wordPressNginx takes a directory and two addresses. Like Debian's nginx.conf, it says only "gzip on".
const wordPressNginx = `
  log_format status $status;
  access_log %[1]s/statuses status;
  gzip on;
  server {
    listen %[2]s:80;
    listen [%[3]s]:80;
    return 301 https://$host$request_uri;
  }
  server {
    listen %[2]s:443 ssl;
    listen [%[3]s]:443 ssl;
    ssl_protocols TLSv1.2 TLSv1.3;
    ssl_certificate %[1]s/www.pem;
    ssl_certificate_key %[1]s/www.pem;
    root /usr/share/wordpress;
    index index.php;
    location ~ \.php$ {
      include /etc/nginx/fastcgi.conf;
      fastcgi_param NODE_DIR %[1]s;
      fastcgi_pass unix:%[1]s/php.sock;
    }
  }
`

// meterRules take a name and two addresses. A connection to a local address also comes from that
// address, so they count both directions.
const meterRules = `table inet %s {
  counter traffic {}
  chain arriving {
    type filter hook input priority 0
    ip daddr %s counter name traffic
    ip6 daddr %s counter name traffic
  }
}
`

// wordPress is a node with its own nginx, php-fpm and MariaDB.
type wordPress struct {
	r    *run
	name string
	dir  string
	// groups has the IDs of the programs' process groups.
	groups []int
}

func (r *run) startWordPress(name string, ipv4, ipv6 netip.Addr) *wordPress {
	needs.Programs(r, "nginx", "nft", "php", "mariadbd", "mariadb")
	w := &wordPress{r: r, name: name, dir: filepath.Join(r.dir, name)}
	w.install()
	fpm := harness.MustRun(r, "php", "-r", `echo "php-fpm", PHP_MAJOR_VERSION, ".", PHP_MINOR_VERSION;`)
	w.startProgram("php", fpm, "--nodaemonize", "--allow-to-run-as-root", "-y", r.write(name+"/fpm.conf", fmt.Sprintf(fpmConfig, w.dir)))
	r.write(name+"/www.pem", chainUntil(r, time.Now().AddDate(0, 2, 0)))
	nginx := thirdparty.Nginx{Dir: w.dir, Master: true, HTTP: fmt.Sprintf(wordPressNginx, w.dir, ipv4, ipv6)}
	w.startProgram("nginx", thirdparty.MustPrepare(r, nginx)...)
	harness.MustRun(r, "nft", "-f", r.write(name+"/meter.nft", fmt.Sprintf(meterRules, name, ipv4, ipv6)))
	r.awaitOutput("Hello world!", "curl", "--disable", "--no-progress-meter", "--noproxy", "*", "--max-time", "30", "--location",
		"--cacert", w.dir+"/www.pem", "--connect-to", "::"+ipv4.String()+":", r.url("www"))
	return w
}

func (w *wordPress) install() {
	r := w.r
	// Only this run sees the mount.
	config := r.write("etc-wordpress/config-default.php", wordPressConfig)
	r.must(unix.Mount(filepath.Dir(config), "/etc/wordpress", "", unix.MS_BIND, ""))
	r.must(os.MkdirAll(w.dir+"/content", 0o755))
	r.must(os.Symlink("/usr/share/wordpress/wp-content/themes", w.dir+"/content/themes"))

	r.must(os.Mkdir(w.dir+"/db", 0o755))
	socket := "--socket=" + w.dir + "/db.sock"
	w.startProgram("db", "mariadbd", "--no-defaults", "--user=root", "--datadir="+w.dir+"/db", socket,
		"--skip-networking", "--skip-grant-tables", "--innodb-log-file-size=8M")
	r.awaitOutput("wordpress", "mariadb", "--no-defaults", socket, "-e", "CREATE DATABASE wordpress; SHOW DATABASES")
	harness.MustRun(r, "php", r.write(w.name+"/install.php", wordPressInstaller))
}

func (w *wordPress) startProgram(logName string, words ...string) {
	w.groups = append(w.groups, w.r.daemon(w.name+"-"+logName, nil, words...).Process.Pid)
}

// usage is the work that a node has done.
type usage struct {
	cpu time.Duration
	// bytes counts whole IP packets, in both directions.
	bytes     int
	pages     int
	redirects int
	// failures counts all other requests, including those that a client gave up.
	failures int
}

func (u usage) minus(earlier usage) usage {
	return usage{u.cpu - earlier.cpu, u.bytes - earlier.bytes, u.pages - earlier.pages, u.redirects - earlier.redirects, u.failures - earlier.failures}
}

func (u usage) String() string {
	return fmt.Sprintf("%v of CPU time, %d bytes, %d pages, %d redirects, %d failed requests", u.cpu, u.bytes, u.pages, u.redirects, u.failures)
}

func (w *wordPress) readUsage() usage {
	u := usage{cpu: w.cpuTime()}
	_, counter, _ := strings.Cut(harness.MustRun(w.r, "nft", "list", "counter", "inet", w.name, "traffic"), " bytes ")
	_, err := fmt.Sscan(counter, &u.bytes)
	w.r.must(err)
	statuses, err := os.ReadFile(w.dir + "/statuses")
	w.r.must(err)
	for status := range strings.FieldsSeq(string(statuses)) {
		switch status {
		case "200":
			u.pages++
		case "301":
			u.redirects++
		default:
			u.failures++
		}
	}
	return u
}

func (w *wordPress) cpuTime() (sum time.Duration) {
	// These fields of /proc/PID/stat count from the end of the program's name.
	const group, userTicks, systemTicks = 2, 11, 12
	const tick = 10 * time.Millisecond
	paths, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, path := range paths {
		stat, _ := os.ReadFile(path)
		_, afterName, _ := strings.Cut(string(stat), ") ")
		var fields []int
		for field := range strings.FieldsSeq(afterName) {
			number, _ := strconv.Atoi(field)
			fields = append(fields, number)
		}
		if len(fields) > systemTicks && slices.Contains(w.groups, fields[group]) {
			sum += time.Duration(fields[userTicks]+fields[systemTicks]) * tick
		}
	}
	return sum
}
