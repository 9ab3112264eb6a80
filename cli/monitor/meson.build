cli_sources += files('health.c', 'http.c', 'libmicrohttpd.c', 'metrics.c', 'monitor.c', 'overview.c', 'survey.c',
  'volume_status.c')
cli_sources += custom_target('status-page', input: ['page.html', 'page.css', 'page.js'], output: 'page.c',
  command: [find_program('embed.py'), '@INPUT@'], capture: true)
