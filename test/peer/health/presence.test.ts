// What is suggested for `presence`, from a battery and from observed uptime.
import assert from 'node:assert/strict'
import { mkdir, mkdtempDisposable, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { adviceOn, presenceCheck, suggestPresence } from '../../../src/peer/health/presence/advice.ts'
import { hasBattery } from '../../../src/peer/health/presence/battery.ts'
import { afterTick } from '../../../src/peer/node/uptime.ts'

const hourMs = 3_600_000

function watched(days, hoursOn, before) {
  const startMs = before?.lastMs ?? 0
  let uptime = before
  for (let hour = 0; hour < 24 * days; hour++)
    if (hour % 24 < hoursOn) uptime = afterTick(uptime, startMs + hour * hourMs)
  return uptime
}

const suggested = (uptime, hasBattery = false) => suggestPresence({ uptime, hasBattery })?.presence

test('three days of uptime decide, and until then a battery does', () => {
  assert.equal(suggested(watched(2, 24)), undefined)
  assert.equal(suggested(watched(2, 24), true), 'sometimes')
  assert.equal(suggested(watched(4, 24), true), 'always')
  assert.equal(suggested(watched(5, 9)), 'sometimes')
  assert.equal(suggested(watched(9, 22)), undefined)
  assert.match(
    adviceOn(suggestPresence({ uptime: watched(5, 9) })),
    /on for 38 % of the last 4 days.*presence sometimes/,
  )
})

test('old uptime loses weight, and a clock jump does not count as elapsed time', () => {
  assert.equal(suggested(watched(60, 24, watched(60, 5))), 'always')
  const steady = watched(5, 24)
  for (const years of [-1, 1])
    assert.equal(suggested(afterTick(steady, steady.lastMs + years * 8_760 * hourMs)), 'always')
})

test('doctor only suggests, and fails for a setting that has no effect', () => {
  assert.equal(presenceCheck('', { hasBattery: true }).ok, true)
  assert.match(presenceCheck('', { hasBattery: true }).message, /has a battery.*presence sometimes/)
  assert.equal(presenceCheck('sometimes', { isIgnored: true }).ok, false)
})

test("a mouse's battery and an uninterruptible supply are not the machine's", {
  skip: process.platform === 'darwin',
}, async () => {
  await using supplies = await mkdtempDisposable(join(tmpdir(), 'potluck-supplies-'))
  const add = async (name, files) => {
    await mkdir(join(supplies.path, name))
    for (const [file, text] of Object.entries(files)) await writeFile(join(supplies.path, name, file), `${text}\n`)
    return await hasBattery(supplies.path)
  }
  assert.equal(await hasBattery(join(supplies.path, 'none')), false)
  assert.equal(await add('mouse', { type: 'Battery', scope: 'Device' }), false)
  assert.equal(await add('ups', { type: 'UPS' }), false)
  assert.equal(await add('BAT0', { type: 'Battery' }), true)
})
