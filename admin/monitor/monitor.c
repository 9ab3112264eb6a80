/* monitor.c - the endpoints of --http. Peers are asked only when a request needs them, so an idle server costs nothing.
 */
#include "admin/monitor/monitor.h"

#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "admin/client/survey.h"
#include "admin/monitor/health.h"
#include "admin/monitor/http.h"
#include "admin/monitor/libmicrohttpd.h"
#include "admin/monitor/report.h"

#define REPLY_MS 1000
/* Requests share a survey for this long, which bounds the load that they can put on the peers. */
#define SURVEY_REUSE_MS 250
/* A silent peer must not make a node's scrape time out. After a short wait, it gets the previous survey's problems. */
#define SCRAPE_WAIT_MS  250
#define SURVEY_STALE_MS 300000
#define LISTEN_ERROR    "cannot serve HTTP on %s: %s; give --http another address"

/* embed.py generates these from the files of the same names. */
extern const char page_html[], page_css[], page_js[];

struct monitor {
    struct io_loop *loop;
    struct http *http;
    struct cluster cluster;
    struct kv_server *node; /* NULL in the process of monitor_spawn() */
    struct survey *survey;  /* in progress, or NULL */
    uint64_t survey_started_ms;
    struct timer scrape_wait;
    struct {
        struct cluster_facts facts;
        uint64_t started_ms, expires_ms;
    } last;
};

static uint64_t now_ms(const struct monitor *m) { return clock_now(io_clock(m->loop)) / NS_PER_MS; }

static void survey_done(void *arg, const struct cluster_facts *facts)
{
    struct monitor *m = arg;
    facts_free(&m->last.facts);
    m->last.facts = *facts;
    m->last.started_ms = m->survey_started_ms;
    m->last.expires_ms = now_ms(m) + SURVEY_REUSE_MS;
    m->survey = NULL;
    http_resume(m->http);
}

/* Starts a survey and returns false if the last one is too old for this request. */
static bool survey_ready(struct monitor *m, const struct http_request *request)
{
    if ((request->resumed && !m->survey) || now_ms(m) < m->last.expires_ms) return true;
    if (!m->survey) {
        m->survey_started_ms = now_ms(m);
        m->survey = survey_start(m->loop, &m->cluster, m->node, REPLY_MS, survey_done, m);
    }
    return false;
}

static void read_own_status(const struct monitor *m, struct cluster_facts *f)
{
    *f = (struct cluster_facts){.n = 1, .leader = -1, .nodes[0].answered = true};
    struct buf text = {0};
    kv_server_status(m->node, &text);
    status_parse(buf_slice(&text), &f->nodes[0].status);
    buf_free(&text);
    f->nodes[0].member.id = status_or(f->nodes[0].status.id, 0);
}

static void end_scrape_wait(struct timer *timer)
{
    struct monitor *m = timer->arg;
    http_resume(m->http);
}

static enum http_status serve_node_metrics(struct monitor *m, struct http_request *request)
{
    struct cluster_facts own;
    if (!request->resumed && !survey_ready(m, request)) {
        clock_arm(io_clock(m->loop), &m->scrape_wait, (m->survey_started_ms + SCRAPE_WAIT_MS) * NS_PER_MS);
        return HTTP_LATER;
    }
    read_own_status(m, &own);
    report_metrics(request->body, &own);
    facts_free(&own);
    bool is_recent = m->last.facts.n && now_ms(m) < m->last.started_ms + SURVEY_STALE_MS;
    report_problem_metric(request->body, is_recent ? &m->last.facts : NULL);
    return HTTP_OK;
}

static enum http_status serve_metrics(struct monitor *m, struct http_request *request)
{
    if (m->node) return serve_node_metrics(m, request);
    if (!survey_ready(m, request)) return HTTP_LATER;
    report_metrics(request->body, &m->last.facts);
    report_problem_metric(request->body, &m->last.facts);
    return HTTP_OK;
}

static enum http_status serve_health(struct monitor *m, struct http_request *request)
{
    const char *fault = NULL;
    if (m->node) {
        struct cluster_facts own;
        read_own_status(m, &own);
        fault = health_node_fault(&own.nodes[0]);
        facts_free(&own);
    } else if (!survey_ready(m, request)) {
        return HTTP_LATER;
    } else if (!health_has_quorum(&m->last.facts)) {
        fault = health_outage(&m->last.facts) ? "cannot commit changes" : "has no leader with a quorum";
    }
    if (fault)
        fprintf(request->body, "the %s %s\n", m->node ? "node" : "cluster", fault);
    else
        fputs("ok\n", request->body);
    return fault ? HTTP_UNAVAILABLE : HTTP_OK;
}

static enum http_status serve_overview(struct monitor *m, struct http_request *request)
{
    if (!survey_ready(m, request)) return HTTP_LATER;
    report_overview(request->body, &m->last.facts, m->last.started_ms);
    return HTTP_OK;
}

static const struct route {
    const char *path, *content_type;
    const char *text; /* a fixed body, or NULL to call serve() */
    enum http_status (*serve)(struct monitor *m, struct http_request *request);
} routes[] = {
    {"/", "text/html; charset=utf-8", page_html, NULL},
    {"/page.css", "text/css; charset=utf-8", page_css, NULL},
    {"/page.js", "text/javascript; charset=utf-8", page_js, NULL},
    {"/status.json", "application/json", NULL, serve_overview},
    {"/metrics", "text/plain; version=0.0.4; charset=utf-8", NULL, serve_metrics},
    {"/health", NULL, NULL, serve_health},
};

static enum http_status on_request(void *arg, struct http_request *request)
{
    for (const struct route *r = routes; r < routes + sizeof routes / sizeof *routes; r++) {
        if (strcmp(r->path, request->path) != 0) continue;
        request->content_type = r->content_type;
        if (r->serve) return r->serve(arg, request);
        fputs(r->text, request->body);
        return HTTP_OK;
    }
    fputs("Not found. This server has /, /metrics and /health.\n", request->body);
    return HTTP_NOT_FOUND;
}

int monitor_check_address(const char *command, const char *addr)
{
    if (http_address_valid(addr)) return 0;
    return usage_error(command, "--http takes HOST:PORT, such as 127.0.0.1:7180 or 0.0.0.0:7180, not '%s'", addr);
}

static int load_library(void)
{
    const char *error = microhttpd_load();
    return error ? fail(EXIT_FAILED, "cannot serve HTTP: %s, or omit --http", error) : EXIT_OK;
}

struct monitor *monitor_start(struct io_loop *loop, const char *addr, struct kv_server *node, const char *listen)
{
    if (load_library()) return NULL;
    const char *why = NULL;
    struct monitor *m = xmalloc(sizeof *m);
    *m = (struct monitor){.loop = loop, .node = node, .cluster = {.n = 1, .guessed = true}};
    m->scrape_wait = (struct timer){.fire = end_scrape_wait, .arg = m};
    snprintf(m->cluster.members[0].addr, ADDR_MAX, "%s", listen);
    m->http = http_start(loop, addr, on_request, m, &why);
    if (m->http) return m;
    fail(EXIT_FAILED, LISTEN_ERROR, addr, why);
    free(m);
    return NULL;
}

void monitor_stop(struct monitor *m)
{
    if (!m) return;
    if (m->survey) survey_cancel(m->survey);
    clock_disarm(io_clock(m->loop), &m->scrape_wait);
    http_stop(m->http);
    facts_free(&m->last.facts);
    free(m);
}

static void stop_loop(void *loop, int signum) { io_loop_stop(loop); }

static int run_in_background(const char *addr, const struct cluster *cluster, const char *pidfile, const char *logfile)
{
    int err = daemonize(logfile);
    if (err) return fail(EXIT_FAILED, "cannot start a background process: %s", err_text(err));
    struct monitor m = {.loop = io_loop_new(), .cluster = *cluster};
    const char *why = "the pid file cannot be locked";
    if (pidfile_lock(pidfile, NULL) >= 0 && chdir("/") == 0) m.http = http_start(m.loop, addr, on_request, &m, &why);
    if (!m.http) {
        char text[2 * ADDR_MAX];
        snprintf(text, sizeof text, "quorumfs: " LISTEN_ERROR "\n", addr, why);
        daemon_ready(EXIT_FAILED, text);
        return EXIT_FAILED;
    }
    io_on_signal(m.loop, SIGTERM, stop_loop, m.loop);
    daemon_ready(EXIT_OK, NULL);
    io_loop_run(m.loop);
    http_stop(m.http); /* This frees the port before the exit unlocks the pid file. */
    return EXIT_OK;
}

int monitor_spawn(const char *addr, const struct cluster *cluster, const char *pidfile, const char *logfile)
{
    if (load_library()) return EXIT_FAILED;
    int status;
    pid_t child = fork();
    if (child < 0) return fail(EXIT_FAILED, "cannot start a process: %s", err_text(-errno));
    if (child == 0) _exit(run_in_background(addr, cluster, pidfile, logfile));
    if (waitpid(child, &status, 0) < 0 || !WIFEXITED(status))
        return fail(EXIT_FAILED, "the HTTP process died; see %s", logfile);
    return WEXITSTATUS(status);
}
