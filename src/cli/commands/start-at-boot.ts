// `potluck service`: starts the peer of this home with the machine, and again when it ends.
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { rm, writeFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { dirname } from 'node:path'
import { sentenceOf } from '../../base/errors.ts'
import { makeFolders } from '../../files/make-folders.ts'
import { readSettings, writeSettings } from '../../node/config.ts'
import { NodeError } from '../../node/errors.ts'
import { homePath } from '../../node/home.ts'
import { isTaken } from '../../node/lock.ts'
import type { Context } from '../context.ts'
import { define, type Register } from '../define.ts'
import { type Service, serviceFor } from '../system-services.ts'

export const registerService: Register = (parent) => {
  const service = parent.command('service').description('run the peer as a service that starts automatically')
  define(service, {
    name: 'install',
    summary: 'install and start the service: system-wide as root, otherwise for the current user',
    examples: ['potluck service install', 'sudo potluck --home /srv/potluck service install'],
    async action(context) {
      const { name, file, text, install, linger, status, log } = await serviceOf(context)
      const isBesideAnother = !(await succeeds(status)) && (await isTaken(context.home))
      // The service waits for this file, since the disk of the home may come later.
      await writeSettings(context.home, await readSettings(context.home))
      await makeFolders(dirname(file))
      await writeFile(file, text)
      for (const command of install) await run(command)
      const lingers = !linger || (await succeeds(linger))
      const sentences = [
        isBesideAnother
          ? `${name} is installed, and takes over as soon as you stop the peer that runs now`
          : `${name} runs${lingers ? ', and starts with this machine' : ''}`,
        `its log: ${log}`,
        // Where users may not decide that themselves, as on a Debian without polkit.
        ...(lingers ? [] : ["it ends when you log out, until you type 'sudo loginctl enable-linger $USER'"]),
      ]
      await context.output.result({ name, file, log, lingers }, sentences.join('; '))
    },
  })
  define(service, {
    name: 'remove',
    summary: 'stop and uninstall the service; the home directory is kept',
    examples: ['potluck service remove'],
    async action(context) {
      const { name, file, remove } = await serviceOf(context)
      if (!existsSync(file)) throw new NodeError('REQUEST_INVALID', `there is no service ${name} (${file})`)
      for (const command of remove) await run(command)
      await rm(file, { force: true })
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
      const running = installed && (await succeeds(status))
      const text = running
        ? `${name} runs`
        : installed
          ? `${name} is installed and does not run; ${log} says why`
          : 'not installed'
      await context.output.result({ name, installed, running }, text)
    },
  })
}

/** Throws SERVICE_FAILED where nothing starts services. */
async function serviceOf({ home }: Context): Promise<Service> {
  const machine = {
    platform: process.platform,
    uid: process.getuid?.() ?? -1,
    userHome: homedir(),
    hasSystemd: await runsSystemd(),
  }
  const isDefaultHome = home.path === homePath(undefined, {})
  const service = serviceFor(machine, {
    home: home.path,
    isDefaultHome,
    node: process.execPath,
    program: process.argv[1]!,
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
