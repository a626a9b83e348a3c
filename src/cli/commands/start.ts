// `potluck start`: runs a peer in the foreground until SIGINT, SIGTERM or `potluck stop`. It opens the peer and its
// API, reports that it is ready, and closes both in order when it stops.

import { existsSync, fstatSync } from 'node:fs'
import * as commands from '../../advice/commands.ts'
import { systemClock } from '../../base/clock.ts'
import { exitProcess } from '../../base/exit.ts'
import { adjustableLog, type Log, type LogForm, lineLog, logForms } from '../../base/log.ts'
import { Scope } from '../../base/scope.ts'
import { times } from '../../core/times.ts'
import type { Gateway } from '../../interfaces/gateway/server.ts'
import { Drain } from '../../interfaces/http/drain.ts'
import { openProtocols } from '../../interfaces/servers/protocols.ts'
import { openHubIndex, openServers, type ServersDeps } from '../../interfaces/servers/servers.ts'
import { publicBootstrapHint } from '../../peer/home/bootstrap.ts'
import { type Config, keepFlags, parseSetting, showSetting } from '../../peer/home/config.ts'
import { settingsIn, variableOf } from '../../peer/home/config-environment.ts'
import { settingWarning } from '../../peer/home/config-warnings.ts'
import { exitCodes, NodeError } from '../../peer/home/errors.ts'
import { isTaken } from '../../peer/home/lock.ts'
import type { LocalPeer } from '../../peer/operations/local-peer.ts'
import { openRunningPage, showPage } from '../browser.ts'
import { confirmingOpen } from '../confirm-open.ts'
import { type Context, Interrupted } from '../context.ts'
import { define, type Register } from '../define.ts'
import { returnFreeMemory } from '../free-memory.ts'
import { loaded } from '../loaded.ts'
import { logNativeMessages } from '../native-messages.ts'
import type { Output } from '../output.ts'
import { lowerPriority } from '../priority.ts'

export const registerStart: Register = (parent) =>
  define(parent, {
    name: 'start',
    summary:
      'run a peer in the foreground until Ctrl-C; the first start creates the home directory and saves its flags as settings',
    flags: [
      ['--open', 'also open the web page in a browser; if a peer is running already, only open its page'],
      ['--listen <multiaddr...>', 'addresses to listen on for peers (default: port 4101 on IPv4 and IPv6)'],
      ['--api <host:port>', 'HTTP API address, loopback only (default 127.0.0.1:5101); port 0 picks a free port'],
      ['--api-published', "in a container: allow the API port to be published on the host's 127.0.0.1"],
      ['--gateway <host:port>', 'HTTP gateway address (default 127.0.0.1:8101); port 0 picks a free port'],
      ['--s3 <host:port>', "serve folders as S3 buckets; 'potluck key create' makes the credentials"],
      ['--webdav <host:port>', 'serve folders over WebDAV, each at /NAME/'],
      ['--insecure', 'allow S3 and WebDAV beyond loopback without tls.cert and tls.key'],
      [
        '--bootstrap <multiaddr...>',
        "peers to contact in order to discover others; 'public': the well-known IPFS peers",
      ],
      [
        '--secret-file <path>',
        'make a new home directory a member of the cluster with this secret; needs cluster.expect',
      ],
      ['--network <kind>', 'private (default: only machines with the secret connect) or open (public IPFS)'],
      ['--yes', 'in the open network: confirm that content which was stored in private becomes public'],
      ['--name <name>', 'name of this machine (default: the host name)'],
      ['--zone <name>', 'location of this machine; copies are spread across zones'],
      ['--capacity <size>', 'storage offered to the cluster, such as 500GB; 0 stores nothing for others'],
      ['--copies <n>', 'number of copies of each folder and record, and the default for pins (default 3)'],
      [
        '--repair-grace <time>',
        'how long a member may be offline before its copies are rebuilt elsewhere (default 12h)',
      ],
      ['--hub', 'act as a hub: relay connections and answer provider queries over HTTP'],
      ['--routing <host:port>', "address of a hub's HTTP routing API (default 0.0.0.0:8102); port 0 picks a free port"],
      ['--log <form>', 'log format: plain (default), text (with times and levels) or json (one document per line)'],
      ['--no-create', 'fail if the home directory does not exist, as when its disk is not mounted; services use this'],
      ['--no-mdns', 'do not look for peers on the local network'],
      ['--no-upnp', 'do not ask the router to map a port to this machine'],
    ],
    examples: [
      'potluck start',
      'potluck start --open          set up a new machine in the browser',
      'potluck --home /srv/potluck start --listen /ip4/0.0.0.0/tcp/4101',
      'potluck --timeout 8h start    stop after eight hours, with exit code 124',
      'potluck start --network open --bootstrap public',
      'potluck start --hub           help other peers find and reach each other',
    ],
    async action(context, _args, flags) {
      const form = logForm(flags.log)
      if (form === 'json') context.output.messageLog = linesTo(context.output, form)
      const settings = flagsToConfig(flags, context.output)
      const opensPage = flags.open === true

      if (flags.create === false && (await context.home.isMissing()))
        throw new NodeError(
          'HOME_INVALID',
          `there is no potluck home directory at ${context.home.path}; is its disk mounted?`,
        )
      await context.requireOwner()

      if (opensPage && (await isTaken(context.home))) await openRunningPage(context)
      else
        await start(context, settings, {
          form,
          opensPage,
          secretFile: flags.secretFile as string | undefined,
          yes: flags.yes === true,
        })
    },
  })

/** The flags that have the same name as their setting. */
const plainFlags = 'listen api gateway s3 webdav insecure bootstrap network name zone capacity copies hub routing'

/** The flags that give a setting its value. `property` is the flag's name among the parsed flags. */
const settingFlags = [
  ...plainFlags.split(' ').map((name) => ({ flag: `--${name}`, property: name, key: name })),
  { flag: '--repair-grace', property: 'repairGrace', key: 'repair.grace' },
]

function flagsToConfig(flags: Record<string, unknown>, output: Output): Partial<Config> {
  const settings: Record<string, unknown> = {}
  for (const { flag, property, key } of settingFlags) {
    if (flags[property] !== undefined) settings[key] = parseSetting(key, flags[property], flag)
  }

  for (const { property, key } of settingFlags) {
    const warning = settingWarning(key, flags[property])
    if (warning) output.say(`warning: ${warning}`)
  }

  if (flags.mdns === false) settings.mdns = false
  if (flags.upnp === false) settings.upnp = false
  if (flags.apiPublished === true) settings['api.published'] = true

  return settings as Partial<Config>
}

/** The settings of the environment that no flag overrides. Throws CONFIG_INVALID. */
function settingsOfEnvironment(flags: Partial<Config>, output: Output): Partial<Config> {
  const entries = Object.entries(settingsIn(process.env)).filter(([key]) => !Object.hasOwn(flags, key))

  for (const [key] of entries) {
    const warning = settingWarning(key, process.env[variableOf(key)])
    if (warning) output.say(`warning: ${variableOf(key)}: ${warning}`)
  }

  return Object.fromEntries(entries)
}

/** Throws REQUEST_INVALID. */
function logForm(given: unknown = 'plain'): LogForm {
  const form = logForms.find((known) => known === given)
  if (form) return form
  throw new NodeError('REQUEST_INVALID', `--log must be one of ${logForms.join(', ')}, not '${given}'`)
}

/** Shows machines by name in the log. A peer gets a new map of names when it joins a cluster. */
function followNames(output: Context['output'], peer: Pick<LocalPeer, 'follow'>): () => void {
  return peer.follow(({ machines }) => {
    output.names = machines.names
    return () => {}
  })
}

function linesTo(output: Output, form: LogForm): Log {
  return lineLog('debug', (line) => output.logLine(line), {
    form,
    now: () => new Date(systemClock.nowMs()).toISOString(),
    reword: (sentence) => output.named(sentence),
  })
}

interface StartOptions {
  form: LogForm
  opensPage: boolean
  secretFile: string | undefined
  yes: boolean
}

async function start(
  context: Context,
  flags: Partial<Config>,
  { form, opensPage, secretFile, yes }: StartOptions,
): Promise<void> {
  const { home, output } = context
  const fromEnvironment = settingsOfEnvironment(flags, output)
  const overrides = { ...fromEnvironment, ...flags }

  const stop = new AbortController()
  const signal = AbortSignal.any([context.signal, stop.signal])

  const { openPeer } = await import('../../peer/operations/open.ts')
  const log = adjustableLog(linesTo(output, form), 'info')
  logNativeMessages(log, { takesLines: form === 'json' })

  const isNew = await home.isMissing()
  const wasStarted = hasKeys(home)

  const started = Promise.withResolvers<void>()
  const opening = {
    home,
    online: true,
    doing: 'start',
    flags: overrides,
    fromEnvironment,
    secretFile,
    log,
    signal,
    hasDesktop: true,
    started: started.promise,
  }
  await using peer = await confirmingOpen(context, { yes }, (yes) => openPeer({ ...opening, yes }))
  if (!wasStarted) log.info(createdText(home.path, isNew, peer.settings, secretFile))
  peer.shutDown = async () => stop.abort(new Interrupted('request'))

  await using scope = new Scope()
  const drain = new Drain(systemClock)
  const deps = { peer, home, log, scope, drain }
  // Open these listeners before saving the flags, so that an address that does not work is not saved.
  const protocols = await openProtocols(deps, peer.settings, overrides)
  await saveFlags(context, flags, peer)

  const routing = peer.settings.hub ? await openHubIndex(deps) : null
  const { api, gateway } = await openServers(deps, peer.settings)
  if (await home.exposesKeys()) log.warn(exposedText(home.path))

  const { peerId = '', addresses = [] } = peer.identity()
  const ready = {
    peerId,
    addresses,
    api: api!.address,
    gateway: gateway?.address ?? null,
    routing,
    ...protocols.addresses,
    page: peer.page.link(),
    home: home.path,
    created: isNew,
  }
  const readyText = readyTextOf(ready, { peer, gateway, protocolLines: protocols.lines, form })

  if (peer.settings.priority === 'low') scope.defer(lowerPriority(systemClock))
  scope.defer(returnFreeMemory(systemClock))

  await output.result(ready, readyText)
  if (peer.settings.network === 'open') sayOpenNetwork(output, peer.settings)
  if (opensPage) await showPage(output, peer.page.link())

  scope.defer(followNames(output, peer))
  // All modules are loaded now, so the compiled code can be cached.
  loaded()
  started.resolve()
  await runUntilStopped({ output, signal }, deps)
}

function sayOpenNetwork(output: Output, { bootstrap }: Config): void {
  output.say('this peer is in the open network: all its content is public')
  if (bootstrap.length === 0) output.say(`no bootstrap peers are set; ${publicBootstrapHint}`)
}

/** Who the peer is, and where it listens. */
interface Ready {
  peerId: string
  addresses: readonly string[]
  api: string
  routing: string | null
  page: string
  home: string
}

interface ReadyDetails {
  peer: LocalPeer
  gateway: Gateway | null | undefined
  protocolLines: readonly string[]
  form: LogForm
}

function readyTextOf(ready: Ready, { peer, gateway, protocolLines, form }: ReadyDetails): string {
  const lines = [`${peer.settings.name} is ready: peer ${ready.peerId}`]
  for (const address of ready.addresses) lines.push(`  ${address}`)
  lines.push(`API ${ready.api}, home ${ready.home}`)

  if (gateway) lines.push(gatewayText(gateway, peer.page.gateway))
  lines.push(...protocolLines, pageText(form, ready.page))
  if (ready.routing) lines.push(`this is a hub: it answers light clients at ${ready.routing}/routing/v1`)

  return lines.join('\n')
}

function pageText(form: LogForm, link: string): string {
  if (isLogged(form)) return `see it in a browser: '${commands.ui()}'`
  return `see it in a browser: ${link} (the link works once; '${commands.ui()}' makes a new one)`
}

function exposedText(path: string): string {
  return `other users of this machine may be able to read the keys in ${path}; restrict its permissions, or move it to a disk that supports permissions`
}

function hasKeys(home: Context['home']): boolean {
  return ['identity.key', 'cluster.key'].some((key) => existsSync(home.at(key)))
}

/** The message for a first start. `isNew` is false if another command had created the home directory, without keys. */
function createdText(path: string, isNew: boolean, { network }: Config, secretFile: string | undefined): string {
  const cluster = secretFile ? `the cluster secret of ${secretFile}` : 'a new cluster'
  const what = network === 'private' ? `a new identity and ${cluster}` : 'a new identity'
  const created = isNew ? `a new home directory in ${path}, with ${what}` : `${what} in ${path}`

  return `created ${created}; that is normal on a first start. If potluck has run here before, stop this peer and check that the disk of its home directory is mounted`
}

/**
 * Saves the flags as settings. A flag that is not saved, for example because its setting already has another saved
 * value, applies only to this start; a message says so.
 */
async function saveFlags({ home, output }: Context, flags: Partial<Config>, peer: LocalPeer): Promise<void> {
  for (const key of await keepFlags(home, flags)) {
    const value = showSetting(key, peer.settings[key])
    const advice = `'${commands.config(key, value)}' saves the new value`
    output.say(`for this start ${key} is ${value}, which differs from the saved setting; ${advice}`)
  }
}

async function runUntilStopped(
  { output, signal }: Pick<Context, 'output' | 'signal'>,
  { peer, drain }: ServersDeps,
): Promise<void> {
  // The signal may have been aborted while the peer was starting.
  const aborted = new Promise<void>((resolve) => {
    if (signal.aborted) resolve()
    signal.addEventListener('abort', () => resolve(), { once: true })
  })
  const failure = await Promise.race([aborted, peer.ended])

  output.say('stopping')
  const isTimedOut = !failure && !(signal.reason instanceof Interrupted)

  // Exit anyway if the shutdown takes too long. A supervisor would kill the process soon, and all acknowledged writes
  // are on disk already.
  systemClock.timer(times.stopMs - 500, () => {
    const sentence = 'stopped without waiting for the last connections'
    if (output.messageLog) output.say(sentence)
    else output.warn(`potluck: ${sentence}`)

    if (failure) exitProcess(exitCodes.failed)
    else exitProcess(isTimedOut ? exitCodes.timedOut : exitCodes.done)
  })

  if (failure) throw failure
  await drain.finish()

  // A requested stop is a success. An expired `--timeout` is reported as an error, as in every other command.
  if (isTimedOut) throw signal.reason
}

/**
 * Whether stdout goes to a log, which must not contain a login link. That is assumed for every format but `plain`, and
 * if stdout is systemd's journal. JOURNAL_STREAM is also set in a terminal that systemd started, so it counts only if
 * it has stdout's device and inode. The Docker image sets POTLUCK_STDOUT_LOGGED, because Docker logs even a terminal.
 */
function isLogged(form: LogForm): boolean {
  if (form !== 'plain' || process.env.POTLUCK_STDOUT_LOGGED) return true
  if (!process.env.JOURNAL_STREAM) return false
  const { dev, ino } = fstatSync(process.stdout.fd)
  return process.env.JOURNAL_STREAM === `${dev}:${ino}`
}

/** The startup line that says what the gateway serves to browsers, and at which address. */
function gatewayText({ showsContent }: Gateway, address: string | undefined): string {
  if (showsContent) return `content for browsers: ${address}/ipfs/CID`
  return `links for everybody who reaches this machine: '${commands.link()}' makes one, and ${address} serves it`
}
