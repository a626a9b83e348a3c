// A cluster of three etcd members on this machine, written to through its HTTP gateway.
import { Agent, request } from 'node:http'
import { join } from 'node:path'
import { Scope } from '../../../base/scope.ts'
import { freePort, Program, until } from './program.ts'

export interface OtherRecords extends AsyncDisposable {
  /** Resolves when a majority has the value on disk. */
  write(key: string, value: Uint8Array): Promise<void>
  /** Like `write`, but throws unless the key has been written exactly `version` times (compare-and-set). */
  swap(key: string, version: number, value: Uint8Array): Promise<void>
}

const names = ['a', 'b', 'c']

export async function startEtcd(command: string, directory: string): Promise<OtherRecords> {
  const scope = new Scope()
  const url = async () => `http://127.0.0.1:${await freePort()}`
  const members = await Promise.all(names.map(async (name) => ({ name, peer: await url(), client: await url() })))
  const cluster = members.map(({ name, peer }) => `${name}=${peer}`).join(',')

  for (const { name, peer, client } of members) {
    const peers = [`--listen-peer-urls=${peer}`, `--initial-advertise-peer-urls=${peer}`]
    const clients = [`--listen-client-urls=${client}`, `--advertise-client-urls=${client}`]
    const place = [`--name=${name}`, `--data-dir=${join(directory, name)}`, `--initial-cluster=${cluster}`]
    scope.use(new Program(command, [...place, ...peers, ...clients]))
  }

  const agent = new Agent({ keepAlive: true })
  const entry = (key: string, value: Uint8Array): { key: string; value: string } => ({
    key: Buffer.from(key).toString('base64'),
    value: Buffer.from(value).toString('base64'),
  })

  const write: OtherRecords['write'] = async (key, value) => {
    await post(`${members[0]!.client}/v3/kv/put`, agent, entry(key, value))
  }

  const swap: OtherRecords['swap'] = async (key, version, value) => {
    const requestPut = entry(key, value)
    const body = {
      compare: [{ key: requestPut.key, target: 'VERSION', result: 'EQUAL', version }],
      success: [{ requestPut }],
    }
    const { succeeded } = JSON.parse(await post(`${members[0]!.client}/v3/kv/txn`, agent, body))
    if (!succeeded) throw new Error('etcd refused a compare-and-set: the key does not have the expected version')
  }

  await until('etcd has a leader', () => write('first', new Uint8Array(1)).then(() => true))
  return { write, swap, [Symbol.asyncDispose]: () => scope.close() }
}

function post(url: string, agent: Agent, body: object): Promise<string> {
  return new Promise((resolve, reject) => {
    const asking = request(url, { method: 'POST', agent }, (answer) => {
      const chunks: Buffer[] = []
      answer.on('data', (chunk: Buffer) => chunks.push(chunk))
      answer.on('error', reject)
      answer.on('end', () => {
        if (answer.statusCode === 200) resolve(chunks.join(''))
        else reject(new Error(`etcd: HTTP ${answer.statusCode}`))
      })
    })
    asking.on('error', reject)
    asking.end(JSON.stringify(body))
  })
}
