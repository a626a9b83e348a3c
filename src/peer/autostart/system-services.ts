// Describes the service that starts a peer with the machine: the service file for systemd, launchd or Windows, and the
// commands that control it. Nothing is run or written here.
import { basename } from 'node:path'
import type { Owner } from './owners.ts'
import { windowsLoginItem } from './windows-login.ts'

/** The facts about a machine that determine its service. */
export interface Machine {
  platform: string
  /** 0 is root. */
  uid: number
  userHome: string
  /** True if systemd runs here. */
  hasSystemd: boolean
}

export interface ServiceOptions {
  /** The peer's home directory. */
  home: string
  /** True for the home directory that is used without `--home`. Any other gets a service name with a suffix. */
  isDefaultHome: boolean
  /** The command that starts potluck, without potluck's own arguments. */
  command: readonly string[]
  /** A random ID of this installation, by which a running Windows login script notices that it was replaced. */
  installId: string
  /** The user that a system service runs as, unless that is root. */
  owner?: Owner | undefined
}

export interface Service {
  name: string
  file: string
  text: string
  /** The lines of `text` that lower the priority, if any. */
  lowPriority?: string
  /** The home directory that an existing service file names, given the file's text. */
  homeIn(text: string): string | undefined
  /** Whether the service file with this text runs the peer as root. Defined only for a system-wide service. */
  runsAsRoot?(text: string): boolean
  /** Commands that register the service for the next login or boot, without starting it. */
  enable: string[][]
  /** A command that succeeds while the service is registered. Undefined where the file alone registers it. */
  isEnabled?: string[]
  /** A command whose output matches `output` while the user has switched off the registered service. */
  switchedOff?: { command: string[]; output: RegExp }
  /** Commands that start or restart the enabled service now. */
  start: string[][]
  stop: string[][]
  /** The command that enables systemd's "lingering", so that a user's service keeps running after logout. */
  linger?: string[]
  /** The command that asks whether lingering is enabled. It prints `Linger=yes` or `Linger=no`. */
  lingers?: string[]
  /** Commands that unregister the service and leave its process running. */
  disable: string[][]
  /** Commands that unregister the service, and stop it if a service manager has started it. */
  remove: string[][]
  /** A command that succeeds while the service runs. Undefined where there is no service manager to ask. */
  status?: string[]
  /** Without a service manager: a command that starts the peer now, and runs for as long as the peer does. */
  launch?: string[]
  /** The service starts when the user logs in, not with the machine. */
  needsLogin?: boolean
  /** The log file, or the command that shows the log. */
  log: string
}

/** Undefined unless the machine runs Windows, macOS, or Linux with systemd. */
export function serviceFor(machine: Machine, options: ServiceOptions): Service | undefined {
  const homeName = basename(options.home).replace(/[^\w]/g, '') || 'peer'
  const suffix = options.isDefaultHome ? '' : `-${homeName}`

  if (machine.platform === 'win32') return windows(machine, options, `potluck${suffix}`)
  if (machine.platform === 'darwin') return launchd(machine, options, `org.potluck${suffix}`)
  if (machine.platform === 'linux' && machine.hasSystemd) return systemd(machine, options, `potluck${suffix}`)
  return undefined
}

/** A login item has no service manager, so there is nothing to start or stop, and disabling it is removing it. */
function windows({ userHome }: Machine, { home, command, installId }: ServiceOptions, name: string): Service {
  const { install, ...item } = windowsLoginItem({ name, userHome, home, command, installId })
  return { name, needsLogin: true, ...item, enable: install, start: [], stop: [], disable: item.remove }
}

const systemdLowPriority =
  '# The peer lowers its own priority, but that counts only within its control group.\nCPUWeight=30\n'

function systemd({ uid, userHome }: Machine, options: ServiceOptions, name: string): Service {
  const forSystem = uid === 0
  const scope = forSystem ? [] : ['--user']
  const control = (...words: string[]) => ['systemctl', ...scope, ...words]
  const folder = forSystem ? '/etc/systemd/system' : `${userHome}/.config/systemd/user`

  const service: Service = {
    name,
    lowPriority: systemdLowPriority,
    file: `${folder}/${name}.service`,
    text: unitText(options, { name, target: forSystem ? 'multi-user' : 'default' }),
    homeIn: homeInUnit,
    enable: [control('daemon-reload'), control('enable', name)],
    isEnabled: control('is-enabled', name),
    start: [control('restart', name)],
    stop: [control('stop', name)],
    disable: [control('disable', name)],
    remove: [control('disable', '--now', name)],
    status: control('is-active', name),
    log: ['journalctl', ...scope, '-u', name].join(' '),
  }
  if (forSystem) return { ...service, runsAsRoot: (text) => !/^User=/m.test(text) }

  return {
    ...service,
    linger: ['loginctl', 'enable-linger'],
    lingers: ['loginctl', 'show-user', String(uid), '--property=Linger'],
  }
}

function unitText(
  { home, command, owner }: ServiceOptions,
  { name, target }: { name: string; target: string },
): string {
  // systemd refuses quotes and backslashes in a program's path, and does not unescape `$` there. Start such a program
  // through a shell, which makes its path an ordinary argument.
  const needsShell = /['"\\$\p{Cc}]/u.test(command[0] ?? '')
  const shell = needsShell ? ['/bin/sh', '-c', 'exec "$@"', 'potluck'] : []
  const words = [...shell, ...command, '--home', home, 'start', '--no-create']
  const userLine = owner ? `User=${owner.name}\n` : ''

  return `[Unit]
Description=potluck, which keeps files together with other machines
Wants=network-online.target
After=network-online.target
StartLimitIntervalSec=0

[Service]
${userLine}SyslogIdentifier=${name}
# Until the disk of the home is mounted, this fails and is retried. A failed RequiresMountsFor= would not be.
ExecStartPre=/usr/bin/test -f ${quoted(`${home}/config.json`)}
ExecStart=${words.map(quoted).join(' ')}
Restart=on-failure
RestartSec=10
TimeoutStopSec=15
${systemdLowPriority}
[Install]
WantedBy=${target}.target
`
}

/** One character between the quotes that `quoted` writes: a plain one, or an escape such as `\"` or `\n`. */
const quotedCharacter = /[^"\\\p{Cc}]|\\["\\nrt]/u
/** Matches `ExecStartPre=/usr/bin/test -f "HOME/config.json"`, and captures the path with its quotes. */
const configTestLine = new RegExp(`^ExecStartPre=\\S+ -f ("(?:${quotedCharacter.source})*/config\\.json")$`, 'mu')

/** Reads the home directory from the text that `unitText` writes. */
function homeInUnit(text: string): string | undefined {
  const [, literal] = configTestLine.exec(text) ?? []
  if (!literal) return undefined

  const escapedHome = (JSON.parse(literal) as string).slice(0, -'/config.json'.length)
  // Undo the doubling of `%` and `$`.
  return escapedHome.replace(/([%$])\1/g, '$1')
}

function launchd({ uid, userHome }: Machine, options: ServiceOptions, name: string): Service {
  const forSystem = uid === 0
  const domain = forSystem ? 'system' : `gui/${uid}`
  const folder = forSystem ? '/Library/LaunchDaemons' : `${userHome}/Library/LaunchAgents`
  const file = `${folder}/${name}.plist`

  // launchd starts no job whose log it cannot open, as on an external disk. So launchd gets `launchLog`, and the shell
  // opens `log`.
  const log = `${options.home}/service.log`
  const logHome = forSystem ? (options.owner?.userHome ?? '') : userHome
  const launchLog = `${logHome}/Library/Logs/${name}.log`

  const { start, stop } = launchdCommands({ domain, name, file })

  return {
    name,
    file,
    text: plistText(options, { name, launchLog }),
    homeIn: homeInPlist,
    // launchd loads the files in LaunchAgents and LaunchDaemons at login or boot, unless they are disabled. Ignore a
    // failure to enable the job, because over SSH the launchd domain may not exist.
    enable: [['/bin/sh', '-c', `launchctl enable ${domain}/${name} || true`]],
    switchedOff: {
      command: ['launchctl', 'print-disabled', domain],
      output: new RegExp(`"${RegExp.escape(name)}" => (disabled|true)`),
    },
    disable: [],
    start,
    stop,
    remove: stop,
    ...(forSystem && { runsAsRoot: (text) => !text.includes('<key>UserName<') }),
    // Check the job's state, because a job stays loaded after its process has stopped.
    status: ['/bin/sh', '-c', `launchctl print ${domain}/${name} | grep -q 'state = running'`],
    needsLogin: !forSystem,
    log,
  }
}

/** The commands that load and unload a job. Each is a small shell script, because it has to wait for launchd. */
function launchdCommands({ domain, name, file }: Record<'domain' | 'name' | 'file', string>) {
  const isLoaded = `launchctl print ${domain}/${name} >/dev/null 2>&1`
  // `bootout` returns before the job is gone, and until then `bootstrap` fails. launchd kills a job after 20 seconds.
  const waitUntilGone = `for _ in $(seq 30); do ${isLoaded} || break; sleep 1; done`
  const unload = `launchctl bootout ${domain}/${name}; ${waitUntilGone}`

  // Unload first, because an earlier version of the job may still be loaded. The script gets `name` as `$0` and `file`
  // as `$1`, so the path needs no escaping.
  const startScript = `${unload}; exec launchctl bootstrap ${domain} "$1"`
  // Succeed if the job is gone, even if `bootout` fails, as it does for a job that was enabled but never loaded.
  const stopScript = `${unload}; ! ${isLoaded}`

  return { start: [['/bin/sh', '-c', startScript, name, file]], stop: [['/bin/sh', '-c', stopScript]] }
}

function plistText(
  { home, command, owner }: ServiceOptions,
  { name, launchLog }: { name: string; launchLog: string },
): string {
  // `$1` is the home directory. If it is mounted, append errors to its log and run the remaining arguments.
  const script = 'test -f "$1/config.json" && exec 2>>"$1/service.log" && shift && exec "$@"'
  const peer = [...command, '--home', home, 'start', '--no-create', '--log', 'text']
  const words = ['/bin/sh', '-c', script, 'potluck', home, ...peer]
  const argumentLines = words.map((word) => `    <string>${escapeXml(word)}</string>`)
  const userLine = owner ? `\n  <key>UserName</key><string>${escapeXml(owner.name)}</string>` : ''

  return `<?xml version="1.0" encoding="UTF-8"?>
<!DOCTYPE plist PUBLIC "-//Apple//DTD PLIST 1.0//EN" "http://www.apple.com/DTDs/PropertyList-1.0.dtd">
<plist version="1.0">
<dict>
  <key>Label</key><string>${name}</string>${userLine}
  <key>ProgramArguments</key>
  <array>
${argumentLines.join('\n')}
  </array>
  <key>RunAtLoad</key><true/>
  <key>MaterializeDatalessFiles</key><true/>
  <key>KeepAlive</key><dict><key>SuccessfulExit</key><false/></dict>
  <key>ThrottleInterval</key><integer>10</integer>
  <key>StandardErrorPath</key><string>${escapeXml(launchLog)}</string>
</dict>
</plist>
`
}

function homeInPlist(text: string): string | undefined {
  const escaped = /<string>--home<\/string>\s*<string>([^<]*)</.exec(text)?.[1]
  return escaped?.replace(/&lt;/g, '<').replace(/&gt;/g, '>').replace(/&amp;/g, '&')
}

/** Quotes an argument for a systemd command line, where `$` must be escaped too. */
function quoted(text: string): string {
  return quotedValue(text).replaceAll('$', () => '$$')
}

/** Quotes a value for a unit file. systemd expands `%` everywhere, and uses C-style escapes. */
function quotedValue(text: string): string {
  return JSON.stringify(text).replace(/%/g, '%%')
}

function escapeXml(text: string): string {
  return text.replace(/&/g, '&amp;').replace(/</g, '&lt;').replace(/>/g, '&gt;')
}
