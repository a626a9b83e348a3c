// Members on loopback, each a process, and what they use together. Linux only.
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Role } from '../../src/lab/bench/role.ts'
import { loopbackBytes } from '../bench-tables.ts'
import { copies } from './dags.ts'
import type { Answer, Command } from './member.ts'

export type Member = Role<Command, Answer>

export interface Usage {
  cpuMs: number
  /** All traffic on loopback, including that of other programs. */
  sentBytes: number
}

const firstPort = 24_101
/** The members are quiet once they use less than this together, in each of some successive seconds. */
const quiet = { cpuMs: 100, seconds: 3 }

export function startMember(signal: AbortSignal): Member {
  return new Role(new URL('member.ts', import.meta.url), signal)
}

export class Cluster implements Disposable {
  readonly #directory: string
  readonly #signal: AbortSignal
  readonly #members: Member[] = []

  constructor(directory: string, signal: AbortSignal) {
    this.#directory = directory
    this.#signal = signal
  }

  get first(): Member {
    return this.#members[0]!
  }

  homeOf(index: number): string {
    return join(this.#directory, `home-${index}`)
  }

  /** The disk space of one member's home, or of all. */
  spaceBytes(index?: number): number {
    const path = index === undefined ? this.#directory : this.homeOf(index)
    return Number.parseInt(execFileSync('du', ['-sk', path], { encoding: 'utf8' }), 10) * 1024
  }

  async form(size = copies): Promise<void> {
    for (let index = 0; index < size; index++) await this.#open(index)

    for (const member of this.#members.slice(1)) {
      const { invite = '' } = await this.first.ask({ do: 'invite' })
      await member.ask({ do: 'join', invite })
    }
    await this.#settle()
  }

  /** Ends the first member, and returns what opening it again takes. */
  async restartFirst({ crashes }: { crashes: boolean }): Promise<Answer> {
    if (!crashes) await this.first.ask({ do: 'close' })
    this.first[Symbol.dispose]()
    await sleep(1000, undefined, { signal: this.#signal })

    return this.#open(0)
  }

  /** What the work costs until all copies are made and the members are quiet. */
  async costOf(work: () => Promise<unknown>): Promise<Usage> {
    const before = await this.#usage()
    await work()
    const after = await this.#settle()

    return { cpuMs: after.cpuMs - before.cpuMs, sentBytes: after.sentBytes - before.sentBytes }
  }

  [Symbol.dispose](): void {
    for (const member of this.#members) member[Symbol.dispose]()
  }

  #open(index: number): Promise<Answer> {
    const member = startMember(this.#signal)
    this.#members[index] = member
    return member.ask({ do: 'open', program: 'potluck', home: this.homeOf(index), port: firstPort + index })
  }

  #askAll(command: Command): Promise<Answer[]> {
    return Promise.all(this.#members.map((member) => member.ask(command)))
  }

  async #usage(): Promise<Usage> {
    const answers = await this.#askAll({ do: 'nothing' })
    return { cpuMs: answers.reduce((sum, { totalCpuMs }) => sum + totalCpuMs, 0), sentBytes: loopbackBytes() }
  }

  /** Returns the usage up to the start of the quiet. */
  async #settle(): Promise<Usage> {
    for (;;) {
      const usage = await this.#usage()
      if ((await this.#staysQuiet()) && (await this.#hasAllCopies())) return usage
    }
  }

  async #staysQuiet(): Promise<boolean> {
    for (let second = 0; second < quiet.seconds; second++) {
      const before = await this.#usage()
      await sleep(1000, undefined, { signal: this.#signal })
      if ((await this.#usage()).cpuMs - before.cpuMs > quiet.cpuMs) return false
    }
    return true
  }

  async #hasAllCopies(): Promise<boolean> {
    const statuses = await this.#askAll({ do: 'status' })
    return statuses.every(
      ({ membersAlive, underReplicated }) => membersAlive === statuses.length && underReplicated === 0,
    )
  }
}
