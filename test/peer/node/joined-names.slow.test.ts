// Every command that takes the name of a machine knows it as soon as that machine has joined, on any member.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { abortable } from '../../../src/base/abort.ts'
import { MachineNameSync } from '../../../src/peer/node/machines.ts'
import { clusterOf, memberAt } from '../../twins/cluster.ts'

test('a machine can be named right after it has joined, before it has published its name', async (context) => {
  await using cluster = await clusterOf([{}, {}])
  const [inviter, other] = cluster
  await other.peer.folders.create('diary', { private: true })
  const commands = {
    grant: (name) => other.peer.folders.grant('diary', name),
    revoke: (name) => other.peer.folders.revoke('diary', name),
    risk: (name) => other.peer.overview.risk(name),
    preview: (name) => other.peer.status({ preview: `forget=${name}` }),
    forget: (name) =>
      other.peer.forget(name).catch((error) => ({ peerId: /(\w+) is online/.exec(error.message)?.[1] })),
    role: (name) => other.peer.role(name, 'admin'),
    rotate: async (name, id) => {
      await other.peer.rotate({ exclude: [name] })
      return { peerId: (await memberAt(other, id)) ? undefined : id }
    },
  }
  const { step } = MachineNameSync.prototype
  // A machine publishes its name in the background, which may take longer than the next command takes to start.
  const published = context.mock.method(MachineNameSync.prototype, 'step')
  for (const [name, command] of Object.entries(commands)) {
    const machine = await cluster.start(name)
    const commandBegun = Promise.withResolvers()
    published.mock.mockImplementation(function (signal) {
      // A join stops the machine's workers, and waits for a step that has begun.
      return abortable(commandBegun.promise, signal).then(() => step.call(this, signal))
    })
    await machine.peer.join((await inviter.peer.invite()).line)
    const answer = command(name, machine.id)
    commandBegun.resolve()
    assert.equal((await answer).peerId, machine.id, name)
  }
  await assert.rejects(other.peer.folders.grant('diary', 'nobody'), { code: 'REF_NOT_FOUND' })
})
