// `potluck service`: manages the service that starts this peer at boot or login, and restarts it after a failure.
// `autostart.need()` returns the commands of this system's service manager, and `isTaken` is true while some process
// has locked the home directory. Where no manager runs the peer, as on Windows, there is a `launch` command instead of
// a `status` command, and the peer must be stopped through its API.

import * as commands from '../../advice/commands.ts'
import { sleep, systemClock } from '../../base/clock.ts'
import { times } from '../../core/times.ts'
import { lingerWarning } from '../../peer/autostart/autostart.ts'
import { NodeError } from '../../peer/home/errors.ts'
import type { Ports } from '../../peer/home/free-ports.ts'
import { isTaken } from '../../peer/home/lock.ts'
import type { Context } from '../context.ts'
import { type CommandDoc, define, type Register } from '../define.ts'
import { cliTimes } from '../limits.ts'
import type { Output } from '../output.ts'
import { stopPeer } from './stop.ts'

export const registerService: Register = (parent) => {
  const service = parent.command('service').description('run the peer as a service that starts automatically')
  for (const doc of serviceCommands)
    define(service, {
      ...doc,
      async action(context, ...given) {
        await context.useHomeOfSudoUser()
        await doc.action(context, ...given)
      },
    })
}

const serviceCommands: CommandDoc[] = [
  {
    name: 'install',
    summary:
      'install and start the service; as root it is a system service that runs as the owner of the home directory',
    flags: [['--no-start', 'only register it for the next login or boot, as the web page does']],
    examples: ['potluck service install', 'sudo potluck --home /srv/potluck service install'],
    async action(context, _args, { start }) {
      const { text, isSession, ...installed } = await installService(context, { starts: start !== false })
      await context.output.result(installed, isSession ? `${text}; ${lingerWarning}` : text)
    },
  },
  {
    name: 'remove',
    summary: 'stop and uninstall the service; the home directory is kept',
    flags: [['--no-stop', 'leave a running peer running, as the web page does']],
    examples: ['potluck service remove'],
    async action(context, _args, { stop }) {
      const { autostart } = context
      const stops = stop !== false
      const { launch: launchCommand } = await autostart.need()
      const { name, file } = await autostart.remove({ stops })
      const mustStopPeerItself = stops && Boolean(launchCommand)
      if (mustStopPeerItself && (await isTaken(context.home))) await stopPeer(context)

      const text = `${name} is ${stops ? 'stopped and ' : ''}removed; ${context.home.path} stays`
      await context.output.result({ name, file }, text)
    },
  },
  {
    name: 'status',
    summary: 'show whether the service is installed and running',
    examples: ['potluck service status'],
    async action(context) {
      const { autostart, output, home } = context
      const { name, log } = await autostart.need()
      const { installed, enabled, running, starts } = await autostart.status()

      const text = statusText({ name, log, installed, running, isHomeTaken: await isTaken(home) })

      if (installed && !enabled)
        output.say(
          `${name} is disabled and will not start by itself; '${commands.inHome(context.customHome, commands.serviceInstall())}' enables it`,
        )
      await output.result({ name, installed, enabled, running, starts, home: home.path }, text)
      if (starts === 'session') output.say(`warning: ${lingerWarning}`)
      await context.warnOfOlderPeer()
    },
  },
  {
    name: 'start',
    summary: 'start the installed service, and wait until its peer answers',
    examples: ['potluck service start'],
    async action(context) {
      const { name } = await context.autostart.needInstalled()
      if (!(await isTaken(context.home))) await startService(context)
      else if (!(await context.autostart.status()).running)
        throw new NodeError(
          'ALREADY_RUNNING',
          `a peer that was started by hand is running; '${await context.serviceCommand('restart')}' replaces it`,
        )

      await context.output.result({ name, running: true }, `${name} runs`)
    },
  },
  {
    name: 'stop',
    summary: 'stop the installed service until it is started again, or until the next boot or login',
    examples: ['potluck service stop'],
    async action(context) {
      const { name, stop, launch: launchCommand } = await context.autostart.needInstalled()
      await context.autostart.run(stop)

      // Without a service manager, the peer must be stopped through its API.
      if (launchCommand && (await isTaken(context.home))) await stopPeer(context)

      await context.output.result({ name, running: false }, `${name} is stopped`)
      if (await isTaken(context.home))
        context.output.say(
          `a peer that was started by hand is still running; '${commands.inHome(context.customHome, commands.stop())}' stops it`,
        )
    },
  },
  {
    name: 'restart',
    summary: 'restart the installed service, as after an upgrade; it replaces a peer that was started by hand',
    examples: ['potluck service restart'],
    async action(context) {
      const { name, stop } = await context.autostart.needInstalled()
      await context.autostart.run(stop)
      if (await isTaken(context.home)) await stopPeer(context)
      await startService(context)
      await context.output.result({ name, running: true }, `${name} runs`)
    },
  },
]

interface ServiceState {
  name: string
  log: string
  installed: boolean
  running: boolean
  isHomeTaken: boolean
}

function statusText({ name, log, installed, running, isHomeTaken }: ServiceState): string {
  if (running) return `${name} runs`
  if (!installed) return 'not installed'
  if (isHomeTaken) return `${name} is installed; the peer that runs now was started by hand`
  return `${name} is installed and does not run; ${log} says why`
}

export function sayPorts(output: Output, ports: Ports): void {
  const settings = Object.entries(ports).map(([key, value]) => `${key} is ${[value].flat().join(' ')}`)
  if (settings.length > 0)
    output.say(
      `default ports are in use, perhaps by a potluck that runs as root or with another home directory, so for this peer ${settings.join(', ')}`,
    )
}

interface Installed {
  name: string
  file: string
  log: string
  home: string
  /** The service starts at boot, without a login. */
  lingers: boolean
  /** The user is to get `lingerWarning`. */
  isSession: boolean
  /** The outcome, as a sentence. */
  text: string
}

export async function installService(context: Context, { starts: startsNow }: { starts: boolean }): Promise<Installed> {
  const { autostart, home, output } = context
  const { launch: launchCommand, status: statusCommand } = await autostart.need()
  const hasManager = Boolean(statusCommand)

  // If the service is not running and the home directory is locked, a peer was started by hand. The service's peer has
  // to wait until that one stops.
  const waitsForManualPeer = hasManager && !(await autostart.status()).running && (await isTaken(home))
  const isNew = await home.isMissing()

  const service = await autostart.install()
  const { name, file, log, starts: startsAt, versionedPath } = service
  sayHomeAndPorts(context, service, { isNew })

  // Without a service manager, this command replaces a running peer itself.
  const launchesNow = startsNow && Boolean(launchCommand)
  if (launchesNow && (await isTaken(home))) await stopPeer(context)

  // Each start of a peer writes a new API token, which shows that the service is up.
  const oldToken = (await home.readApi())?.token
  if (launchesNow) await startService(context)
  else if (startsNow) await autostart.start()
  const isUp = startsNow && !waitsForManualPeer && (await waitForNewPeer(context, oldToken, cliTimes.serviceStartMs))

  if (versionedPath)
    output.say(`the service uses ${versionedPath}; run '${commands.serviceInstall()}' again if an upgrade removes that`)

  const text = `${name} ${installedText({ startsNow, waitsForManualPeer, isUp, startsAt })}; its log: ${log}`
  return { name, file, log, home: home.path, lingers: startsAt === 'boot', isSession: startsAt === 'session', text }
}

function sayHomeAndPorts(
  { home, output }: Context,
  { user, ports }: { user?: string | undefined; ports?: Ports | undefined },
  { isNew }: { isNew: boolean },
): void {
  if (isNew)
    output.say(`created a new home directory in ${home.path}; it starts a new, empty cluster unless it joins one`)
  output.say(`the service uses the home directory ${home.path}${user ? `, and runs as ${user}` : ''}`)
  sayPorts(output, ports ?? {})
}

interface InstallOutcome {
  startsNow: boolean
  waitsForManualPeer: boolean
  isUp: boolean
  /** When the service starts by itself. */
  startsAt: string | undefined
}

function installedText({ startsNow, waitsForManualPeer, isUp, startsAt }: InstallOutcome): string {
  const when = startsAt === 'boot' ? 'with this machine' : 'when you log in'
  if (!startsNow) return `is installed, and starts ${when}`
  if (waitsForManualPeer) return 'is installed, and takes over as soon as you stop the peer that runs now'

  const state = isUp ? 'runs' : 'is installed but does not answer yet'
  return startsAt === 'session' ? state : `${state}, and starts ${when}`
}

/** Starts the service and waits for its peer. Throws SERVICE_FAILED if the peer does not come up. */
export async function startService(context: Context): Promise<void> {
  const oldToken = (await context.home.readApi())?.token
  const { name, log, launch: launchCommand } = await context.autostart.start()
  if (await waitForNewPeer(context, oldToken, times.apiAnswerMs)) return

  const scripts = launchCommand ? `, and check that ${launchCommand[0]} is allowed to run scripts` : ''
  throw new NodeError('SERVICE_FAILED', `${name} is installed, but the peer has not started; see ${log}${scripts}`)
}

/**
 * Waits for a peer to serve its API with a new token, and returns false after `waitMs`. The service manager's answer is
 * not enough, because it reports success even if the peer fails right afterwards.
 */
async function waitForNewPeer(
  { home, signal }: Context,
  oldToken: string | undefined,
  waitMs: number,
): Promise<boolean> {
  const untilMs = systemClock.monotonicMs() + waitMs

  for (;;) {
    const token = (await home.readApi())?.token ?? oldToken
    if (token !== oldToken) return true
    if (systemClock.monotonicMs() > untilMs) return false

    await sleep(systemClock, 100, signal)
  }
}
