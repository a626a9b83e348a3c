// `potluck service`: starts the peer of this home with the machine, and again when it fails.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { homedir } from 'node:os'
import { sleep, systemClock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { systemRandom } from '../../base/random.ts'
import { times } from '../../core/times.ts'
import { NodeError } from '../../home/errors.ts'
import { isTaken } from '../../home/lock.ts'
import { Autostart } from '../../operations/autostart/autostart.ts'
import type { Context } from '../context.ts'
import { define, type Register } from '../define.ts'
import { stopPeer } from './stop.ts'

export const registerService: Register = (parent) => {
  const service = parent.command('service').description('run the peer as a service that starts automatically')
  define(service, {
    name: 'install',
    summary: 'install and start the service: system-wide as root, otherwise for the current user',
    flags: [['--no-start', 'only register it for the next login or boot, as the web page does']],
    examples: ['potluck service install', 'sudo potluck --home /srv/potluck service install'],
    action: (context, _args, { start }) => installService(context, { starts: start !== false }),
  })
  define(service, {
    name: 'remove',
    summary: 'stop and uninstall the service; the home directory is kept',
    flags: [['--no-stop', 'leave a running peer running, as the web page does']],
    examples: ['potluck service remove'],
    async action(context, _args, { stop }) {
      const [autostart, stops] = [autostartOf(context), stop !== false]
      const { launch } = await autostart.need()
      const { name, file } = await autostart.remove({ stops })
      if (stops && launch && (await isTaken(context.home))) await stopPeer(context)
      const text = `${name} is ${stops ? 'stopped and ' : ''}removed; ${context.home.path} stays`
      await context.output.result({ name, file }, text)
    },
  })
  define(service, {
    name: 'status',
    summary: 'show whether the service is installed and running',
    examples: ['potluck service status'],
    async action(context) {
      const autostart = autostartOf(context)
      const { name, log } = await autostart.need()
      const { installed, enabled, running } = await autostart.status()
      const idle = (await isTaken(context.home))
        ? `${name} is installed; the peer that runs now was started by hand`
        : `${name} is installed and does not run; ${log} says why`
      const text = running ? `${name} runs` : installed ? idle : 'not installed'
      if (installed && !enabled)
        context.output.say(`${name} is disabled and will not start by itself; 'potluck service install' enables it`)
      await context.output.result({ name, installed, enabled, running }, text)
    },
  })
}

const autostartOf = ({ home }: Context): Autostart => new Autostart({ home, random: systemRandom })

async function installService(context: Context, { starts: startsNow }: { starts: boolean }): Promise<void> {
  const autostart = autostartOf(context)
  const { start, launch, status } = await autostart.need()
  const isBesideAnother = status && !(await autostart.status()).running && (await isTaken(context.home))
  const isNew = await context.home.isMissing()
  const { name, file, log, starts, versionedPath } = await autostart.install()
  if (isNew) context.output.say(`created a new home in ${context.home.path}`)
  const oldToken = (await context.home.readApi())?.token
  if (startsNow) await autostart.run(start)
  if (startsNow && launch) await launchDetached(context, launch, log)
  const isUp = startsNow && !isBesideAnother && (await servesAnew(context, oldToken, times.serviceStartMs))
  if (versionedPath)
    context.output.say(
      `the service uses ${versionedPath}; run 'potluck service install' again if an upgrade removes that`,
    )
  const when = `, and starts ${starts === 'boot' ? 'with this machine' : 'when you log in'}`
  const running = isBesideAnother
    ? `${name} is installed, and takes over as soon as you stop the peer that runs now`
    : `${name} ${isUp ? 'runs' : 'is installed but does not answer yet'}${starts === 'session' ? '' : when}`
  const sentences = [
    startsNow ? running : `${name} is installed${when}`,
    `its log: ${log}`,
    // Where users may not decide that themselves, as on a Debian without polkit.
    ...(starts === 'session' ? ["it ends when you log out, until you type 'sudo loginctl enable-linger $USER'"] : []),
  ]
  await context.output.result({ name, file, log, lingers: starts === 'boot' }, sentences.join('; '))
}

/** Replaces a running peer by the service, and waits until that serves its API. */
async function launchDetached(context: Context, [program = '', ...args]: string[], log: string): Promise<void> {
  const { home } = context
  if (await isTaken(home)) await stopPeer(context)
  const oldToken = (await home.readApi())?.token
  // The working directory of a process cannot be deleted on Windows.
  const child = spawn(program, args, { cwd: homedir(), detached: true, stdio: 'ignore' })
  await once(child, 'spawn').catch((error) => {
    throw new NodeError('SERVICE_FAILED', `${program} cannot be started: ${sentenceOf(error)}`, { cause: error })
  })
  child.unref()
  if (!(await servesAnew(context, oldToken, times.apiAnswerMs, () => child.exitCode !== null)))
    throw new NodeError(
      'SERVICE_FAILED',
      `the service is installed, but the peer has not started; see ${log}, and check that ${program} is allowed to run scripts`,
    )
}

/** Waits for a peer to serve its API with a new token. A service manager reports success before the peer can fail. */
async function servesAnew(
  { home, signal }: Context,
  oldToken: string | undefined,
  waitMs: number,
  hasFailed: () => boolean = () => false,
): Promise<boolean> {
  const untilMs = systemClock.monotonicMs() + waitMs
  while (((await home.readApi())?.token ?? oldToken) === oldToken) {
    if (hasFailed() || systemClock.monotonicMs() > untilMs) return false
    await sleep(systemClock, 100, signal)
  }
  return true
}
