// The configured TLS certificate over its lifetime: renewal under a running listener, and what `doctor` says about it.
import assert from 'node:assert/strict'
import { randomBytes, X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'node:test'
import { connect } from 'node:tls'
import { systemClock } from '../../../src/base/clock.ts'
import { silentLog } from '../../../src/base/log.ts'
import { selfSigned } from '../../../src/interfaces/http/devices/self-signed.ts'
import { openExposed } from '../../../src/interfaces/http/exposed.ts'
import { certificateCheck } from '../../../src/peer/health/doctor/certificate-check.ts'
import { Cluster } from '../../twins/cluster.ts'
import { until } from '../../twins/until.ts'

const issuedMs = Date.parse('2026-01-02')
const issue = (nowMs = issuedMs) => selfSigned({ hosts: ['127.0.0.1'], serial: randomBytes(16), nowMs })

function filesIn({ path }, pem) {
  const settings = { 'tls.cert': join(path, 'cert.pem'), 'tls.key': join(path, 'key.pem'), insecure: false }
  for (const name of ['tls.cert', 'tls.key']) writeFileSync(settings[name], pem)
  return settings
}

async function serves({ address }, pem) {
  const socket = connect({ host: '127.0.0.1', port: Number(new URL(address).port), rejectUnauthorized: false })
  await once(socket, 'secureConnect')
  const { fingerprint256 } = socket.getPeerCertificate()
  socket.destroy()
  return fingerprint256 === new X509Certificate(pem).fingerprint256
}

test('a listener takes a renewed certificate, and keeps the old one until the key has followed', async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'potluck-tls-'))
  const [old, renewed] = [await issue(), await issue()]
  const settings = filesIn(directory, old)
  const clock = { ...systemClock, timer: (_, fire) => systemClock.timer(5, fire) }
  const warnings = []
  const log = { ...silentLog, warn: (sentence) => warnings.push(sentence) }
  await using listener = await openExposed(() => {}, { address: '127.0.0.1:0', what: 'S3', settings, clock, log })

  writeFileSync(settings['tls.cert'], renewed)
  await until('the mismatch is logged', () => warnings.some((one) => /S3: .*another certificate/.test(one)))
  assert.ok(await serves(listener, old))
  writeFileSync(settings['tls.key'], renewed)
  await until('the new certificate is served', () => serves(listener, renewed))
})

test('a certificate that is about to expire is a problem until it is renewed', async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'potluck-tls-'))
  const settings = filesIn(directory, await issue(Date.now() - 800 * 86_400_000))
  await using cluster = new Cluster()
  const { peer } = await cluster.start('nas', settings)
  assert.partialDeepStrictEqual((await peer.status()).problems, [{ kind: 'certificate' }])
  assert.equal((await Array.fromAsync(peer.doctor())).filter(({ check }) => check === 'certificate').length, 1)
  filesIn(directory, await issue(Date.now()))
  assert.deepEqual((await peer.status()).problems, [])
})

test('doctor names a certificate that is unusable or about to expire', async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'potluck-tls-'))
  const settings = filesIn(directory, await issue())
  const after = async (days) => {
    const { ok, message } = await certificateCheck(settings, issuedMs + days * 86_400_000)
    return `${ok ? 'ok' : 'ill'}: ${message}`
  }
  assert.equal(await after(-2), 'ill: tls.cert is not valid before 2026-01-01')
  assert.equal(await after(700), 'ok: tls.cert is valid until 2028-03-31')
  assert.equal(await after(750), 'ill: tls.cert expires on 2028-03-31')
  assert.equal(await after(900), 'ill: tls.cert expired on 2028-03-31')
  writeFileSync(settings['tls.key'], await issue())
  assert.match(await after(0), /^ill: .*another certificate/)
  assert.equal(await certificateCheck({ 'tls.cert': '', 'tls.key': '' }, issuedMs), undefined)
})
