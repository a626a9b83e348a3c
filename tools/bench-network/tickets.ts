// How long the receiving command takes for one large file: between members, and for a stranger with a ticket.
import { once } from 'node:events'
import { mkdtempDisposable } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { Scope } from '../../src/base/scope.ts'
import { launch, potluck } from '../../src/lab/bench/launcher.ts'
import { run, secondsOf } from '../../src/lab/bench/others/program.ts'
import { median } from '../../src/lab/bench/report.ts'
import { startPeer } from '../../src/lab/bench/s3-clusters.ts'
import { largeFile } from '../../src/lab/bench/workload.ts'
import type { Column } from '../bench-tables.ts'
import { startCluster } from './cluster.ts'

/** Starts to serve the file until the scope ends. Returns the receiver's home, and what to pass to `get` there. */
type Offer = (scope: Scope, directory: string, file: string) => Promise<{ home: string; ref: string }>

const rounds = 5
const hashingMsMax = 600_000

const offerToMember: Offer = async (scope, directory, file) => {
  const [sender, receiver] = await startCluster(scope, directory, 2)
  const { cid } = JSON.parse(await potluck(sender!.home, 'add', '--no-pin', file))
  return { home: receiver!.home, ref: cid }
}

const offerByLink: Offer = async (scope, directory, file) => {
  const senderHome = join(directory, 'sender')
  await startPeer(scope, senderHome)

  const { cid } = JSON.parse(await potluck(senderHome, 'add', file))
  const { ticket } = JSON.parse(await potluck(senderHome, 'link', cid, '--ticket'))
  return { home: join(directory, 'stranger'), ref: ticket }
}

const offerBySend: Offer = async (scope, directory, file) => {
  const senderHome = join(directory, 'sender')
  const sender = scope.use(launch('--home', senderHome, '--json', 'send', file, '--listen', '/ip4/127.0.0.1/tcp/0'))

  const [line] = await once(createInterface(sender.stdout), 'line', { signal: AbortSignal.timeout(hashingMsMax) })
  return { home: join(directory, 'stranger'), ref: JSON.parse(line).ticket }
}

export async function tickets(directory: string, fileBytes: number): Promise<Map<string, Column>> {
  const file = await largeFile(directory, fileBytes)
  const ways = [
    { title: 'Between members', offer: offerToMember, seconds: [] as number[] },
    { title: '`link --ticket`', offer: offerByLink, seconds: [] as number[] },
    { title: '`send`', offer: offerBySend, seconds: [] as number[] },
  ]

  for (let round = 0; round < rounds; round++)
    for (const { offer, seconds } of ways) seconds.push(await secondsToReceive(directory, offer, file))

  return new Map(ways.map(({ title, seconds }) => [title, { '`get`, s': median(seconds) }]))
}

/** Each transfer has new homes, so that the receiver has none of the blocks. */
async function secondsToReceive(parent: string, offer: Offer, file: string): Promise<number> {
  await using directory = await mkdtempDisposable(join(parent, 'round-'))
  await using scope = new Scope()
  const { home, ref } = await offer(scope, directory.path, file)

  const output = join(directory.path, 'received')
  const seconds = await secondsOf(() => potluck(home, 'get', ref, '-o', output))

  await run('cmp', [file, output])
  return seconds
}
