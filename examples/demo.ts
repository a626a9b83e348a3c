// `npm run demo -- FILE...`: five real peers on this machine, in a private cluster on loopback, do the main job with your
// files or with a folder made for the purpose. It uses nothing but the program's own commands and API, says what happens
// in plain words, ends with exit code 0 only if every step held, and cleans up after itself.
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createReadStream, readFileSync, rmSync } from 'node:fs'
import { lstat, mkdir, mkdtemp, readdir, readlink, writeFile } from 'node:fs/promises'
import { constants, tmpdir } from 'node:os'
import { basename, join, resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as wait } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import type { MemberInfo } from '../src/api/cluster.ts'
import type { PinInfo } from '../src/api/pins.ts'
import { formatSize, formatTime } from '../src/core/units.ts'
import type { ApiFile } from '../src/peer/home/home.ts'
import { type RemotePeer, remotePeer } from '../src/peer/http-client/remote-peer.ts'

const potluck = fileURLToPath(new URL('../src/cli/launch.js', import.meta.url))
const names = ['anna', 'ben', 'carla', 'dan', 'eve']
const zoneOf = (name: string) => (['anna', 'ben', 'carla'].includes(name) ? 'attic' : 'cellar')

const copies = 3
/** How long a holder may be away here before another takes its place. */
const grace = '2s'
const graceText = '2 s'
/** For the last part. Two copies of the file fit into any three members, and none has room for one. */
const spread = { capacity: 32 << 20, size: 36 << 20, copies: 2 }
/** How long a step may take. It grows with the size of the user's files. */
let patienceMs = 60_000

interface Added {
  cid: string
  size: number
  blocks: number
}

interface DemoPeer {
  name: string
  home: string
  peerId: string
  process: ChildProcess
}

const folder = await mkdtemp(join(tmpdir(), 'potluck-demo-'))
const running: ChildProcess[] = []
const startedMs = performance.now()
for (const signal of ['SIGINT', 'SIGTERM'] as const)
  process.on(signal, () => {
    cleanUp()
    process.exit(128 + constants.signals[signal])
  })

try {
  await demo(process.argv.slice(2))
  console.log(`\nAll steps passed in ${formatTime(performance.now() - startedMs)}.`)
  console.log(
    'Where to look next: `npx potluck start` runs a peer of your own, `npx potluck --help` lists the commands.',
  )
} catch (error) {
  console.error(`\nThe demo failed: ${error instanceof Error ? error.message : error}`)
  process.exitCode = 1
} finally {
  cleanUp()
}

function cleanUp(): void {
  for (const child of running) child.kill('SIGKILL')
  // A killed peer may still finish a write.
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 })
}

async function demo(given: string[]): Promise<void> {
  for (const path of given) await lstat(path)
  step('Five peers start, each with its own home directory and identity; the first creates a private cluster')
  const peers = await startCluster()

  const sources = given.length > 0 ? given.map((path) => resolve(path)) : [await makeFolder()]
  const cids = new Set<string>()
  for (const source of sources) cids.add(await keepAndShare(source, peers))
  await shrink(cids, peers)
  await spreadAndLose(peers)
}

async function shrink(cids: Set<string>, peers: DemoPeer[]): Promise<void> {
  const anna = peers[0] as DemoPeer
  step(`anna removes the pins, and every member now offers only ${formatSize(spread.capacity)}`)
  for (const cid of cids) await apiOf(anna).pinRemove(cid, { now: true, force: true })
  for (const peer of peers) await apiOf(peer).config('capacity', `${spread.capacity}`)
  for (const peer of peers)
    await until(`${peer.name} sees that all members are empty and have the new capacity`, async () => {
      const members = await Array.fromAsync(apiOf(peer).members())
      await collectAbove(0, members, peers)
      return members.every(({ capacity, used }) => capacity === spread.capacity && used === 0)
    })
}

/** Collects garbage on the members that use more than this. Left alone they wait 15 s, so that one collection serves many removals. */
async function collectAbove(bytes: number, members: MemberInfo[], peers: DemoPeer[]): Promise<void> {
  const above = new Set<string>(members.filter(({ used }) => (used ?? 0) > bytes).map(({ peerId }) => peerId))
  await Promise.all(peers.filter(({ peerId }) => above.has(peerId)).map((peer) => apiOf(peer).gc()))
}

async function spreadAndLose(peers: DemoPeer[]): Promise<void> {
  const [anna, victim] = peers as [DemoPeer, DemoPeer]
  const [source, target] = [join(folder, 'larger than any member'), join(folder, 'read back')]
  step(`anna adds a file of ${formatSize(spread.size)}, larger than any member, in two copies, and keeps none herself`)
  await writeFile(source, randomBytes(spread.size))
  const [{ cid }] = (await json(anna, 'add', source, '--copies', `${spread.copies}`, '--offload')) as [Added]
  const status = async () => (await apiOf(anna).status(cid)) as PinInfo
  const showParts = ({ held, groups, places }: PinInfo, holders: DemoPeer[]): void => {
    const parts = holders.map(({ name, peerId }) => {
      const bytes = places.find((place) => place.peerId === peerId)?.bytes ?? 0
      if (bytes > spread.capacity) throw new Error(`${name} holds ${formatSize(bytes)}, more than it offers`)
      return `${name} ${formatSize(bytes)}`
    })
    if (held < spread.copies) throw new Error(`some blocks have only ${held} copies`)
    say(`${held} copies of each of its ${groups} groups of blocks: ${parts.join(', ')}`)
  }
  const holders = await heldBy(anna, cid, peers)
  showParts(await status(), holders)
  if (!holders.includes(victim)) throw new Error(`${victim.name} holds no part of it`)

  step(`${victim.name} is killed for good: anna reads the file from the others, and they repair the copies`)
  victim.process.kill('SIGKILL')
  const { sources } = await apiOf(anna).get(cid, { output: target, signal: AbortSignal.timeout(patienceMs) })
  if ((await fingerprint(source)).digest !== (await fingerprint(target)).digest)
    throw new Error(`${target} differs from ${source}`)
  const senders = peers.filter(({ peerId }) => peerId in sources).map(({ name }) => name)
  say(`the file is the same, byte for byte; fetched from ${senders.join(', ')}`)
  const repaired = await until('every block has its copies again', async () => {
    // The last member in the victim's zone fills up, and refuses the remaining groups only after a collection.
    const others = peers.filter((peer) => peer !== victim)
    await collectAbove(spread.capacity * 0.85, await Array.fromAsync(apiOf(anna).members()), others)
    const now = await status()
    return now.held >= spread.copies && !now.holders.some((peerId) => peerId === victim.peerId) && now
  })
  showParts(repaired, await heldBy(anna, cid, peers))
}

/** Returns the CID of the source. */
async function keepAndShare(source: string, peers: DemoPeer[]): Promise<string> {
  const anna = peers[0] as DemoPeer
  const original = await fingerprint(source)
  patienceMs += Math.ceil(original.bytes / 2_000) + original.files * 20
  step(`anna adds ${basename(source)}, and asks for three copies on different machines`)
  const addStartedMs = performance.now()
  const wish = ['--copies', `${copies}`, '--wait', `${copies}`]
  const added = (await json(anna, 'add', '--hidden', ...wish, source))[0] as Added
  const seconds = (performance.now() - addStartedMs) / 1000
  const { cid, size, blocks } = added
  say(`${cid}: ${formatSize(size)} in ${blocks} blocks, on ${copies} machines after ${formatTime(seconds * 1000)}`)
  const holders = await heldBy(anna, cid, peers)
  say(`held by ${holders.map(({ name }) => `${name} (${zoneOf(name)})`).join(', ')}`)
  if (new Set(holders.map(({ name }) => zoneOf(name))).size < 2) throw new Error('all copies are in one zone')

  const reader = peers.find((peer) => peer !== anna && !holders.includes(peer)) as DemoPeer
  const victim = holders.find((peer) => peer !== anna) as DemoPeer
  await fetchAndLose(source, { ...added, digest: original.digest }, { anna, holders, reader, victim })
  await nameIt(basename(source), cid, anna, reader)
  await watchRepair(cid, anna, victim, peers)
  return cid
}

async function fetchAndLose(
  source: string,
  { cid, size, digest }: Added & { digest: string },
  { anna, holders, reader, victim }: { anna: DemoPeer; holders: DemoPeer[]; reader: DemoPeer; victim: DemoPeer },
): Promise<void> {
  step(`${reader.name}, who has none of it, asks the DHT who provides it`)
  const ids = new Map([anna, ...holders].map((peer) => [peer.peerId, peer.name]))
  const found = await providersInDht(reader, cid, ids)
  say(`found through the DHT: ${found.map((peerId) => ids.get(peerId)).join(', ')}`)

  step(`${reader.name} fetches from all of them at once, and ${victim.name} is killed during the transfer`)
  const target = join(folder, 'fetched', basename(source))
  await mkdir(join(folder, 'fetched'), { recursive: true })
  const got = await getAndKill(reader, cid, target, victim, size)
  say(
    `${formatSize(got.size)} in ${formatTime(got.seconds * 1000)} (${formatSize(got.size / Math.max(got.seconds, 0.001))}/s)`,
  )
  for (const [peerId, bytes] of Object.entries(got.sources))
    say(`  ${formatSize(bytes)} came from ${ids.get(peerId) ?? peerId}`)

  step('Every file is compared with the original, and every block in the stores is hashed again')
  const after = await fingerprint(target)
  if (after.digest !== digest) throw new Error(`${target} differs from ${source}`)
  say(`${after.files} ${after.files === 1 ? 'file is' : 'files are'} the same, byte for byte`)
  for (const peer of [anna, reader]) {
    const [verified] = (await json(peer, 'verify')) as [{ blocks: number; problems: unknown[] }]
    if (verified.problems.length > 0) throw new Error(`${peer.name} has ${verified.problems.length} damaged blocks`)
    say(`${peer.name}: ${verified.blocks} blocks, all intact`)
  }
}

async function watchRepair(cid: string, anna: DemoPeer, victim: DemoPeer, peers: DemoPeer[]): Promise<void> {
  step(`${victim.name} stays offline, so the others repair the copies (after ${graceText} here; 12 h by default)`)
  const repairStartedMs = performance.now()
  const living = peers.filter((peer) => peer !== victim)
  const now = await until('the copies are back', async () => {
    const { held, holders } = (await apiOf(anna).status(cid)) as PinInfo
    const isBack = held >= copies && !holders.some((peerId) => peerId === victim.peerId)
    return isBack && (await heldBy(anna, cid, living))
  })
  const tookMs = performance.now() - repairStartedMs
  say(`${copies} copies again after ${formatTime(tookMs)}: ${now.map(({ name }) => name).join(', ')}`)

  step(`${victim.name} starts again: its data is intact, and the extra copy is released`)
  Object.assign(victim, await startPeer(victim.name, victim.home))
  const [again] = (await json(victim, 'verify')) as [{ blocks: number; problems: unknown[] }]
  if (again.problems.length > 0) throw new Error(`${victim.name} has damaged blocks after the kill`)
  say(`${victim.name}: ${again.blocks} blocks, all intact`)
  const settled = await until('the extra copy is dropped', async () => {
    const holders = await heldBy(anna, cid, peers)
    return holders.length === copies && holders.includes(victim) && holders
  })
  say(`held by ${settled.map(({ name }) => name).join(', ')}`)
}

/** The peers among `peers` that hold it now, or a part if it is spread. */
async function heldBy(asked: DemoPeer, cid: string, peers: DemoPeer[]): Promise<DemoPeer[]> {
  const { holders } = (await apiOf(asked).status(cid)) as PinInfo
  return peers.filter(({ peerId }) => holders.some((holder) => holder === peerId))
}

async function until<T>(what: string, look: () => Promise<T | false>): Promise<T> {
  for (let attempt = 0; attempt < patienceMs / 250; attempt++) {
    const seen = await look()
    if (seen !== false) return seen
    await wait(250)
  }
  throw new Error(`timed out waiting until ${what}`)
}

async function nameIt(title: string, cid: string, anna: DemoPeer, reader: DemoPeer): Promise<void> {
  const name = `demo/${title}`
  step(
    `anna gives it a name, which the members store; ${reader.name} reads the name from a quorum and lists its content`,
  )
  const [set] = (await json(anna, 'name', 'set', name, cid, '-w', 'quorum')) as [{ acks: number; wanted: number }]
  say(`'${name}' is durable on ${set.acks} owners (${set.wanted} required)`)
  const [got] = (await json(reader, 'name', 'get', name, '-r', 'quorum')) as [{ value: string; acks: number }]
  if (got.value !== cid) throw new Error(`${reader.name} reads '${got.value}' instead of ${cid}`)
  say(`${reader.name} reads the same value from ${got.acks} owners`)
  const entries = await json(reader, 'ls', name).catch(() => [])
  say(`by that name ${reader.name} sees ${entries.length === 0 ? 'a file' : `${entries.length} entries`}`)
}

async function startCluster(): Promise<DemoPeer[]> {
  const first = await startPeer('anna', join(folder, 'anna'))
  const [invited] = (await json(first, 'invite')) as [{ line: string }]
  const others = names.slice(1).map(async (name) => {
    const home = join(folder, name)
    await run(home, 'join', invited.line)
    return await startPeer(name, home)
  })
  const peers = [first, ...(await Promise.all(others))]
  await everybodyKnown(first)
  for (const peer of peers) say(`${peer.name.padEnd(6)} ${peer.peerId}  zone ${zoneOf(peer.name)}`)
  return peers
}

async function everybodyKnown(peer: DemoPeer): Promise<void> {
  await until('all members see each other', async () => {
    const members = await Array.fromAsync(apiOf(peer).members())
    return members.filter(({ liveness }) => liveness === 'alive').length === names.length
  })
}

async function startPeer(name: string, home: string): Promise<DemoPeer> {
  const flags = [
    '--listen',
    '/ip4/127.0.0.1/tcp/0',
    '--api',
    '127.0.0.1:0',
    '--gateway',
    '127.0.0.1:0',
    '--no-mdns',
    '--no-upnp',
    '--zone',
    zoneOf(name),
    '--repair-grace',
    grace,
  ]
  const child = spawn(process.execPath, [potluck, '--home', home, '--json', '--quiet', 'start', ...flags], {
    stdio: ['ignore', 'pipe', 'inherit'],
    env: { ...process.env, POTLUCK_DESKTOP: 'off' },
  })
  running.push(child)
  const ended = once(child, 'exit').then(() => {
    throw new Error(`${name} did not start`)
  })
  ended.catch(() => {})
  const line = once(createInterface({ input: child.stdout }), 'line').then(([text]) => JSON.parse(text as string))
  const { peerId } = (await Promise.race([line, ended])) as { peerId: string }
  return { name, home, peerId, process: child }
}

/** The HTTP API of a running peer. */
function apiOf({ home }: DemoPeer): RemotePeer {
  return remotePeer(JSON.parse(readFileSync(join(home, 'api.json'), 'utf8')) as ApiFile)
}

/** Runs one command of the program and returns its output. */
async function run(home: string, ...command: string[]): Promise<string> {
  const ran = promisify(execFile)(process.execPath, [potluck, '--home', home, '--json', ...command])
  // A command that outlived the cleanup would create its home directory again.
  running.push(ran.child)
  return (await ran).stdout
}

/** Runs one command of the program for a peer and returns its JSON lines. */
async function json(peer: DemoPeer, ...command: string[]): Promise<unknown[]> {
  const stdout = await run(peer.home, '--timeout', `${Math.ceil(patienceMs / 1000)}s`, ...command)
  return stdout
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line) as unknown)
}

async function providersInDht(peer: DemoPeer, cid: string, wanted: Map<string, string>): Promise<string[]> {
  return await until('the DHT lists all providers', async () => {
    const found = (await json(peer, 'find', cid, '--via', 'dht').catch(() => [])) as { peerId: string }[]
    const inDht = new Set(found.map(({ peerId }) => peerId))
    const isAll = [...wanted.keys()].every((peerId) => inDht.has(peerId))
    return isAll && [...inDht].filter((peerId) => wanted.has(peerId))
  })
}

async function getAndKill(reader: DemoPeer, cid: string, target: string, victim: DemoPeer, size: number) {
  let killed = false
  const got = await apiOf(reader).get(cid, {
    output: target,
    signal: AbortSignal.timeout(patienceMs),
    onProgress({ phase, done }) {
      if (killed || phase !== 'fetching' || done < size / 4) return
      killed = true
      victim.process.kill('SIGKILL')
      say(`${victim.name} was killed after ${formatSize(done)} of ${formatSize(size)}`)
    },
  })
  if (!killed) {
    victim.process.kill('SIGKILL')
    say(`the transfer ended before ${victim.name} could be killed; try a larger file`)
  }
  return got
}

/** A digest over names, kinds and content of everything below a path. */
async function fingerprint(path: string): Promise<{ digest: string; files: number; bytes: number }> {
  const hash = createHash('sha256')
  let files = 0
  let bytes = 0
  const visit = async (at: string, name: string): Promise<void> => {
    const stats = await lstat(at)
    if (stats.isDirectory()) {
      hash.update(`folder ${name}\0`)
      for (const entry of (await readdir(at)).sort()) await visit(join(at, entry), `${name}/${entry}`)
    } else if (stats.isSymbolicLink()) hash.update(`link ${name} ${await readlink(at)}\0`)
    else {
      files++
      bytes += stats.size
      hash.update(`file ${name} ${stats.size}\0`)
      for await (const piece of createReadStream(at)) hash.update(piece as Uint8Array)
    }
  }
  await visit(path, '')
  return { digest: hash.digest('hex'), files, bytes }
}

async function makeFolder(): Promise<string> {
  const path = join(folder, 'party photos 🎉')
  await mkdir(join(path, 'more', 'empty'), { recursive: true })
  await writeFile(join(path, 'film.mov'), randomBytes(96 << 20))
  await writeFile(join(path, 'guest list.txt'), names.join('\n'))
  for (let index = 1; index <= 200; index++)
    await writeFile(join(path, 'more', `photo ${index}.jpg`), randomBytes(20_000 + index))
  return path
}

function step(sentence: string): void {
  console.log(`\n${sentence}.`)
}

function say(sentence: string): void {
  console.log(`  ${sentence}`)
}
