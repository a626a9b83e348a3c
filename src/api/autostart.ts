// Operations on the service that starts this peer automatically. None of them starts or stops a peer: installing the
// service does not start a second peer, and removing it does not stop the running one.
import { operation } from './operation.ts'
import { either, flag, list, object, optional, record, type Schema, type TypeOf, text, word } from './schema.ts'

const starts = word(
  ['boot', 'login', 'session'],
  'boot: with the machine; login: when the user logs in; session: at login, and it stops at logout because systemd refused to enable lingering',
)
const texts: Schema<readonly string[]> = list(text())

const status = object({
  available: flag('false if this machine has no supported service manager'),
  installed: flag(),
  enabled: flag('the service is installed, and has not been disabled in the service manager'),
  running: flag('the service runs now; false while a peer that was started by hand runs in its place'),
  name: optional(text('name of the service; this and the following fields are present if `available`')),
  file: optional(text('the file that defines the service')),
  log: optional(text("the service's log file, or the command that shows it")),
  starts: optional(starts),
})
export type ServiceStatus = TypeOf<typeof status>

export const installedService = object({
  name: text(),
  file: text(),
  log: text(),
  starts,
  user: optional(text('the user that a system service runs as')),
  ports: optional(record(either([text(), texts]), 'settings that were saved because the default ports are in use')),
  versionedPath: optional(
    text('a path in the service file that an upgrade may remove; reinstall the service after such an upgrade'),
  ),
})
export type InstalledService = TypeOf<typeof installedService>

export const serviceOperations = {
  status: operation({
    path: 'service/status',
    summary: 'Get whether this peer starts automatically',
    allows: 'manage',
    result: status,
  }),
  install: operation({
    path: 'service/install',
    summary: 'Start this peer automatically from the next login or boot on; the running peer continues',
    allows: 'manage',
    result: installedService,
  }),
  remove: operation({
    path: 'service/remove',
    summary: 'Stop starting this peer automatically; the running peer continues',
    allows: 'manage',
    result: object({ name: text(), file: text() }),
  }),
}
