// The commands of routine work, over HTTP to a simulated peer.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Command } from 'commander'
import { registerMembers } from '../../../src/cli/commands/members.ts'
import { registerPins } from '../../../src/cli/commands/pins.ts'
import { registerStop } from '../../../src/cli/commands/stop.ts'
import { Context } from '../../../src/cli/context.ts'
import { Output } from '../../../src/cli/output.ts'
import { openApiServer } from '../../../src/interfaces/http/server.ts'
import { describeError } from '../../../src/peer/home/errors.ts'
import { Home } from '../../../src/peer/home/home.ts'
import { version } from '../../../src/peer/home/version.ts'
import { remotePeer } from '../../../src/peer/http-client/remote-peer.ts'
import { contentOf, simulatedCluster } from '../silence/cluster.ts'

test('pin set, stop --check and leave --keep-keys give their results and exit codes', async (t) => {
  using machines = await simulatedCluster(3)
  const [{ peer }] = machines
  await using api = await openApiServer(peer, { host: '127.0.0.1', port: 0, token: 'token', version })

  const lines = []
  t.mock.method(Context.prototype, 'runningPeer', async () => remotePeer({ address: api.address, token: 'token' }))
  t.mock.method(Output.prototype, 'result', async (_, text) => lines.push(text))
  t.mock.method(Output.prototype, 'say', (text) => lines.push(text))
  t.mock.method(Home.prototype, 'writeChange', async () => {})

  const run = async (line) => {
    const program = new Command()
    for (const register of [registerPins, registerStop, registerMembers]) register(program)

    let outcome = ''
    program.parseAsync(line.split(' '), { from: 'user' }).then(
      () => {
        outcome = `0 ${lines.splice(0).join('\n')}`
      },
      (error) => {
        outcome = `${describeError(error).exit} ${error.message}`
      },
    )
    for (let step = 0; !outcome && step < 200_000; step++) {
      await machines.run(10)
      await new Promise(setImmediate)
    }
    return outcome
  }

  const { cid } = await machines.call(peer.add(contentOf('a'), { label: 'a', wait: 3 }))
  assert.match(await run('stop --check'), /^0 this member can stop/)
  assert.match(await run(`pin add ${cid} --copies 2`), new RegExp(`'potluck pin set ${cid} --copies 2'`))
  assert.match(await run('pin set a --copies 2'), /^2 this lowers 1 pin to 2 copies/)
  assert.match(await run('pin set --all --copies 2 --yes'), /^0 \w+ {2}2 copies wanted \(was 3\)/)
  assert.match(await run(`pin set --copies 4 a ${cid}`), /^0 .*\nonly 3 members can hold a copy/)

  machines.freeze(2)
  assert.match(await run('stop --check'), /^4 do not stop .*no quorum \(\S+ does not answer\)/)
  await machines.thaw()

  await machines.call(peer.keys.create('billing'))
  assert.match(await run('leave --keep-keys'), /^0 left.*\n.*taken over these access keys: billing/)
})
