// `potluck service`: starts the peer of this home with the machine, and again when it fails.

import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, realpathSync } from 'node:fs'
import { rm, writeFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { dirname } from 'node:path'
import { isSea } from 'node:sea'
import { sleep, systemClock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { platform } from '../../base/platform.ts'
import { systemRandom } from '../../base/random.ts'
import { times } from '../../core/times.ts'
import { makeFolders } from '../../files/system/make-folders.ts'
import { readSettings, writeSettings } from '../../home/config.ts'
import { NodeError } from '../../home/errors.ts'
import { homePath } from '../../home/home.ts'
import { isTaken } from '../../home/lock.ts'
import type { Context } from '../context.ts'
import { define, type Register } from '../define.ts'
import { type ServiceCommand, serviceCommand } from '../stable-command.ts'
import { type Service, serviceFor } from '../system-services.ts'
import { stopPeer } from './stop.ts'

export const registerService: Register = (parent) => {
  const service = parent.command('service').description('run the peer as a service that starts automatically')
  define(service, {
    name: 'install',
    summary: 'install and start the service: system-wide as root, otherwise for the current user',
    examples: ['potluck service install', 'sudo potluck --home /srv/potluck service install'],
    action: installService,
  })
  define(service, {
    name: 'remove',
    summary: 'stop and uninstall the service; the home directory is kept',
    examples: ['potluck service remove'],
    async action(context) {
      const { name, file, remove, launch } = await serviceOf(context)
      if (!existsSync(file)) throw new NodeError('REQUEST_INVALID', `there is no service ${name} (${file})`)
      for (const command of remove) await run(command)
      await rm(file, { force: true })
      if (launch && (await isTaken(context.home))) await stopPeer(context)
      await context.output.result({ name, file }, `${name} is stopped and removed; ${context.home.path} stays`)
    },
  })
  define(service, {
    name: 'status',
    summary: 'show whether the service is installed and running',
    examples: ['potluck service status'],
    async action(context) {
      const { name, file, status, log } = await serviceOf(context)
      const installed = existsSync(file)
      const running = installed && (await (status ? succeeds(status) : isTaken(context.home)))
      const text = running
        ? `${name} runs`
        : installed
          ? `${name} is installed and does not run; ${log} says why`
          : 'not installed'
      await context.output.result({ name, installed, running }, text)
    },
  })
}

async function installService(context: Context): Promise<void> {
  const { name, file, text, install, launch, linger, needsLogin, status, log } = await serviceOf(context)
  const isBesideAnother = status && !(await succeeds(status)) && (await isTaken(context.home))
  // The service waits for this file, since the disk of the home may come later.
  await writeSettings(context.home, await readSettings(context.home))
  await makeFolders(dirname(file))
  await writeFile(file, text)
  for (const command of install) await run(command)
  if (launch) await launchDetached(context, launch, log)
  const lingers = !needsLogin && (!linger || (await succeeds(linger)))
  const starts = needsLogin ? ', and starts when you log in' : lingers ? ', and starts with this machine' : ''
  const { versionedPath } = ownCommand()
  if (versionedPath)
    context.output.say(
      `the service uses ${versionedPath}; run 'potluck service install' again if an upgrade removes that`,
    )
  const sentences = [
    isBesideAnother
      ? `${name} is installed, and takes over as soon as you stop the peer that runs now`
      : `${name} runs${starts}`,
    `its log: ${log}`,
    // Where users may not decide that themselves, as on a Debian without polkit.
    ...(lingers || needsLogin ? [] : ["it ends when you log out, until you type 'sudo loginctl enable-linger $USER'"]),
  ]
  await context.output.result({ name, file, log, lingers }, sentences.join('; '))
}

/** Replaces a running peer by the service, and waits until that serves its API. */
async function launchDetached(context: Context, [program = '', ...args]: string[], log: string): Promise<void> {
  const { home, signal } = context
  if (await isTaken(home)) await stopPeer(context)
  const oldToken = (await home.readApi())?.token
  // The working directory of a process cannot be deleted on Windows.
  const child = spawn(program, args, { cwd: homedir(), detached: true, stdio: 'ignore' })
  await once(child, 'spawn').catch((error) => {
    throw new NodeError('SERVICE_FAILED', `${program} cannot be started: ${sentenceOf(error)}`, { cause: error })
  })
  child.unref()
  const untilMs = systemClock.monotonicMs() + times.apiAnswerMs
  while ((await home.readApi())?.token === oldToken) {
    if (child.exitCode !== null || systemClock.monotonicMs() > untilMs)
      throw new NodeError(
        'SERVICE_FAILED',
        `the service is installed, but the peer has not started; see ${log}, and check that ${program} is allowed to run scripts`,
      )
    await sleep(systemClock, 100, signal)
  }
}

function ownCommand(): ServiceCommand {
  return serviceCommand({
    execPath: process.execPath,
    script: process.argv[1]!,
    isSingleExecutable: isSea(),
    searchPath: process.env.PATH ?? '',
    realPath: (path) => (existsSync(path) ? realpathSync(path) : undefined),
  })
}

/** Throws SERVICE_FAILED where nothing starts services. */
async function serviceOf({ home }: Context): Promise<Service> {
  const machine = {
    platform: platform.name,
    uid: process.getuid?.() ?? -1,
    userHome: homedir(),
    hasSystemd: platform.name === 'linux' && (await runsSystemd()),
  }
  const isDefaultHome = home.path === homePath(undefined, {})
  const service = serviceFor(machine, {
    home: home.path,
    isDefaultHome,
    command: ownCommand().command,
    installId: Buffer.from(systemRandom.bytes(8)).toString('hex'),
  })
  if (service) return service
  const why = "neither systemd nor launchd runs here: have 'potluck start' run by what starts programs on this machine"
  throw new NodeError('SERVICE_FAILED', why)
}

/** True where systemd has started the machine: in most containers it has not, also where it is installed. */
function runsSystemd(): Promise<boolean> {
  return new Promise((resolve) => {
    // What it says counts: its exit code is that of an error as soon as any service has failed.
    execFile('systemctl', ['is-system-running'], (_error, said) => resolve(!/^(offline|unknown)?$/.test(said.trim())))
  })
}

function succeeds(command: string[]): Promise<boolean> {
  return run(command).then(
    () => true,
    () => false,
  )
}

function run([command = '', ...words]: string[]): Promise<void> {
  return new Promise((resolve, reject) => {
    execFile(command, words, (error, _stdout, stderr) => {
      if (!error) return resolve()
      const why = stderr.trim() || sentenceOf(error)
      reject(new NodeError('SERVICE_FAILED', `'${[command, ...words].join(' ')}' failed: ${why}`, { cause: error }))
    })
  })
}
