// The program finishes a running request before it exits.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { request } from 'node:http'
import { join } from 'node:path'
import { test } from 'node:test'
import { replyTo } from '../interfaces/s3/harness.ts'
import { Program } from '../twins/program.ts'
import { until } from '../twins/until.ts'

for (const how of ['SIGTERM', 'stop'] as const) {
  const skip = how === 'SIGTERM' && process.platform === 'win32'

  test(`after ${how}, /ready fails and an upload finishes`, { skip }, async () => {
    await using program = await Program.open()
    const home = program.path('server')
    await program.start(home)
    const { address, token, pid } = JSON.parse(readFileSync(join(home, 'api.json'), 'utf8'))
    const authorization = `Bearer ${token}`

    const headers = { authorization, expect: '100-continue', 'content-type': 'application/octet-stream' }
    const upload = request(`${address}/api/v1/add`, { method: 'POST', headers })
    await once(upload, 'continue')

    if (how === 'SIGTERM') process.kill(pid, how)
    else await fetch(`${address}/api/v1/stop`, { method: 'POST', headers: { authorization } })
    await until('the peer is unready', async () => (await fetch(`${address}/ready`)).status === 503)

    const { outcome, body } = await replyTo(upload.end('content'))
    assert.equal(outcome, '200')
    assert.match(`${body}`, /"cid"/)
  })
}
