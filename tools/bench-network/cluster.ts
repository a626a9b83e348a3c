// A cluster whose members are `potluck start` processes on loopback, in three zones.
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Scope } from '../../src/base/scope.ts'
import { potluck } from '../../src/lab/bench/launcher.ts'
import { freePort } from '../../src/lab/bench/others/program.ts'
import { copies, startPeer } from '../../src/lab/bench/s3-clusters.ts'
import type { ApiFile } from '../../src/peer/home/home.ts'

export interface Member {
  home: string
  pid: number | undefined
  s3Address: string
  /** Calls the HTTP API. Bytes are sent as they are, and anything else as JSON. */
  call(operation: string, body: object): Promise<unknown>
}

interface Status {
  membersAlive: number
  partitionsToHandOver: number
  bytesSent: number
}

const formingSecondsMax = 300

/** Returns once every member sees all others and has handed over its records. The members end with the scope. */
export async function startCluster(scope: Scope, directory: string, size: number): Promise<Member[]> {
  const first = await startMember(scope, directory, 0)
  const { line } = JSON.parse(await potluck(first.home, 'invite'))

  const members = [first]
  while (members.length < size) {
    const member = await startMember(scope, directory, members.length)
    await potluck(member.home, 'join', line)
    members.push(member)
  }

  for (let second = 0; second < formingSecondsMax; second++) {
    const statuses = await Promise.all(members.map(statusOf))
    const isFormed = statuses.every((status) => status.membersAlive === size && status.partitionsToHandOver === 0)
    if (isFormed) return members

    await sleep(1000)
  }
  throw new Error(`the ${size} members did not meet`)
}

export async function statusOf(member: Member): Promise<Status> {
  return (await member.call('status', {})) as Status
}

async function startMember(scope: Scope, directory: string, index: number): Promise<Member> {
  const home = join(directory, `member-${index}`)
  const s3 = `127.0.0.1:${await freePort()}`
  const { pid } = await startPeer(scope, home, '--zone', `zone${index % copies}`, '--s3', s3)
  const { address, token }: ApiFile = JSON.parse(await readFile(join(home, 'api.json'), 'utf8'))

  const call = async (operation: string, body: object): Promise<unknown> => {
    const isBytes = body instanceof Uint8Array
    const type = isBytes ? 'application/octet-stream' : 'application/json'
    const response = await fetch(`${address}/api/v1/${operation}`, {
      method: 'POST',
      headers: { authorization: `Bearer ${token}`, accept: 'application/json', 'content-type': type },
      body: isBytes ? Buffer.from(body) : JSON.stringify(body),
    })

    if (!response.ok) throw new Error(`${operation}: ${await response.text()}`)
    return response.json()
  }
  return { home, pid, s3Address: `http://${s3}`, call }
}
