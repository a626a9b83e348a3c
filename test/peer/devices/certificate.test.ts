// The certificate that a peer makes, read by Node.js and by the openssl program.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { createPrivateKey, randomBytes, X509Certificate } from 'node:crypto'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { seededRandom } from '../../../src/base/random.ts'
import { certificateFor } from '../../../src/interfaces/http/devices/certificate.ts'
import { selfSigned } from '../../../src/interfaces/http/devices/self-signed.ts'

const dayMs = 86_400_000
const halfCertificate = '-----BEGIN CERTIFICATE-----\nAAAA\n'

test('any hosts, serial and date give a certificate that meets the rules of Apple', async () => {
  const subjects = fc.record({
    hosts: fc.array(fc.oneof(fc.ipV4(), fc.domain()), { minLength: 1, maxLength: 32 }),
    serial: fc.uint8Array({ minLength: 16, maxLength: 16 }),
    nowMs: fc.integer({ min: 0, max: Date.UTC(2060, 0) }),
  })
  const holds = fc.property(subjects, async (subject) => {
    const pem = await selfSigned(subject)
    const x509 = new X509Certificate(pem)
    const [fromMs, toMs] = [x509.validFromDate.getTime(), x509.validToDate.getTime()]
    assert.ok(x509.verify(x509.publicKey) && x509.checkPrivateKey(createPrivateKey(pem)) && !x509.ca)
    assert.deepEqual(x509.keyUsage, ['1.3.6.1.5.5.7.3.1'])
    assert.deepEqual(
      x509.subjectAltName!.split(', ').map((entry) => entry.split(':')[1]),
      subject.hosts,
    )
    assert.ok(fromMs < subject.nowMs && subject.nowMs < toMs && toMs - fromMs < 825 * dayMs)
  })
  await fc.assert(holds, { seed: 1, numRuns: 60 })
})

test('openssl accepts it for a TLS server', {
  skip: spawnSync('openssl', ['version']).error && 'no openssl',
}, async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'potluck-certificate-'))
  const path = join(directory.path, 'devices.pem')
  writeFileSync(
    path,
    await selfSigned({ hosts: ['192.168.1.7', 'nas.lan'], serial: randomBytes(16), nowMs: Date.now() }),
  )
  const strictly = ['verify', '-x509_strict', '-check_ss_sig', '-purpose', 'sslserver', '-CAfile', path]
  const verify = (ip: string) => spawnSync('openssl', [...strictly, '-verify_ip', ip, path], { encoding: 'utf8' })
  assert.equal(verify('192.168.1.7').stderr, '')
  assert.notEqual(verify('192.168.1.8').status, 0)
})

test('the certificate is replaced only if damaged, about to expire, or lacking the address before any pairing', async () => {
  let kept: string | undefined
  const home = {
    readDeviceCertificate: async () => kept,
    writeDeviceCertificate: async (pem: string) => {
      kept = pem
    },
  }
  const isReplaced = async (day: number, host: string, mayReplace: boolean) => {
    const [before, clock] = [kept, { nowMs: () => Date.UTC(2030, 0) + day * dayMs }]
    await certificateFor({ home, settings: {}, clock, random: seededRandom(day) }, { hosts: [host], mayReplace })
    return kept !== before
  }
  assert.equal(await isReplaced(0, '10.0.0.2', false), true)
  assert.equal(await isReplaced(780, '10.0.0.2', true), false)
  assert.equal(await isReplaced(780, '10.0.0.3', false), false)
  assert.equal(await isReplaced(795, '10.0.0.2', false), true)
  assert.equal(await isReplaced(795, '10.0.0.3', true), true)
  for (const damaged of ['', kept!.slice(0, -90), kept + halfCertificate]) {
    kept = damaged
    assert.equal(await isReplaced(795, '10.0.0.3', false), true)
  }
})

test('a configured one that TLS cannot use is refused with the names of the settings', async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'potluck-certificate-'))
  const path = join(directory.path, 'chain.pem')
  writeFileSync(path, (await selfSigned({ hosts: ['nas.lan'], serial: randomBytes(16), nowMs: 0 })) + halfCertificate)
  const loading = certificateFor({ settings: { 'tls.cert': path, 'tls.key': path } }, { hosts: [], mayReplace: false })
  await assert.rejects(loading, { code: 'CONFIG_INVALID', message: /tls\.cert and tls\.key/ })
})
