// Three members of the last release are upgraded in turn, while a client writes through those that run. The client
// keeps a ledger of what was acknowledged. No write may fail, and in the end every member must return all of them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { PinInfo } from '../../src/api/pins.ts'
import { Client } from '../interfaces/s3/harness.ts'
import { installRelease, lacksRelease, lastRelease } from '../twins/last-release.ts'
import { Program } from '../twins/program.ts'
import { eventually, Machine, MiB, randomText } from './old-cluster.ts'
import { ok, untilSynced, writeTree } from './peers.ts'

/** More rounds than this during one restart add nothing, and would fill the disk of a slow machine. */
const roundsPerRestartMax = 20

class Ledger {
  /** Each entry is the value of a name, the content of a pin, an object and a file. */
  readonly #entries = new Map<string, { text: string; cid: string }>()
  readonly #key: { id: string; secret: string }
  /** The version of the name `counter`, which every round advances with a compare-and-set. */
  #version = 'none'

  constructor(key: { id: string; secret: string }) {
    this.#key = key
  }

  s3({ peer }: Machine): Client {
    return new Client({ address: peer.s3, ...this.#key })
  }

  async writeThrough(machine: Machine): Promise<void> {
    const id = `entry-${this.#entries.size}`
    const text = randomText(2000)

    await machine.api.names.set(id, text.slice(0, 32))
    this.#version = (await machine.api.names.set('counter', id, { ifVersion: this.#version })).version

    await writeTree(machine.program.directory, { [id]: text })
    const { cid } = await ok(machine, 'add', machine.program.path(id), '--wait', '2')

    assert.equal(await this.s3(machine).outcome('PUT', `/bucket/${id}`, text, { 'if-none-match': '*' }), '200')
    await writeTree(machine.docs, { [id]: text })
    this.#entries.set(id, { text, cid: String(cid) })
  }

  async checkAt(machine: Machine): Promise<void> {
    const { api } = machine
    assert.equal((await api.names.get('counter', { strict: true })).value, [...this.#entries.keys()].at(-1))

    for (const [id, { text, cid }] of this.#entries) {
      assert.equal((await api.names.get(id, { r: 'quorum' })).value, text.slice(0, 32))
      assert.equal(String((await this.s3(machine).send('GET', `/bucket/${id}`)).body), text)
      assert.equal((await machine.run('cat', cid)).stdout, text)
      await eventually(`${id} has its copies`, async () => assert.equal(((await api.status(cid)) as PinInfo).held, 3))
    }
    await untilSynced([machine.docs], (files) => this.#entries.entries().every(([id, { text }]) => files[id] === text))
  }
}

async function untilAllMeet(machines: Machine[]): Promise<void> {
  for (const { name, api } of machines)
    await eventually(`${name} has met the others`, async () => {
      const members = await Array.fromAsync(api.members())
      assert.equal(members.filter(({ state, liveness }) => state === 'joined' && liveness === 'alive').length, 3)
    })
}

async function formCluster(machines: Machine[]): Promise<Ledger> {
  const [anna, ...others] = machines
  for (const machine of machines) {
    await ok(machine, 'config', 's3', '127.0.0.1:0')
    await machine.join(machine === anna ? undefined : anna, 48 * MiB)
  }
  await untilAllMeet(machines)

  await writeTree(anna.docs, { first: 'first' })
  await ok(anna, 'folder', 'share', anna.docs, '--name', 'docs')
  for (const { api, docs } of others) await eventually('the folder can be opened', () => api.folders.open('docs', docs))

  const ledger = new Ledger(await anna.api.keys.create('client'))
  assert.equal(await ledger.s3(anna).outcome('PUT', '/bucket'), '200')
  await ok(anna, 'wait')
  return ledger
}

test(`three members go from ${lastRelease} to the present program in turn, and nothing fails or is lost`, {
  skip: await lacksRelease(lastRelease),
}, async () => {
  await using release = await installRelease(lastRelease)
  await using old = await Program.open(release.launch)
  await using present = await Program.open()
  const machines = ['anna', 'ben', 'carl'].map((name) => new Machine(name, old))
  const ledger = await formCluster(machines)
  for (const machine of machines) await ledger.writeThrough(machine)

  for (const upgraded of machines) {
    const others = machines.filter((machine) => machine !== upgraded)
    let isBack = false
    const upgrade = async () => {
      await upgraded.restart('SIGTERM', present)
      await untilAllMeet(machines)
      isBack = true
    }
    const write = async () => {
      for (let round = 0; !isBack && round < roundsPerRestartMax; round++) await ledger.writeThrough(others[round % 2])
    }
    await Promise.all([upgrade(), write()])

    for (const machine of machines) await ledger.writeThrough(machine)
    await ok(machines[2], 'folder', 'snapshot', 'docs', `after-${upgraded.name}`)
  }

  for (const machine of machines) await ok(machine, 'gc')
  for (const machine of machines) await ledger.checkAt(machine)
})
