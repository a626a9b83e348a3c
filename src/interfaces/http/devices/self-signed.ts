// Makes a self-signed X.509 certificate (RFC 5280) for an ECDSA P-256 key. Node.js can only read certificates, so the
// DER is written here. The certificate has what Apple requires of a TLS server: subject alternative names,
// `serverAuth`, and at most 825 days of validity.
import { generateKeyPairSync, sign } from 'node:crypto'
import { isIPv4 } from 'node:net'
import { dayMs } from '../../../base/quantities.ts'

const validDays = 820

const oids = {
  ecdsaWithSha256: '2a8648ce3d040302',
  commonName: '550403',
  keyUsage: '551d0f',
  subjectAltName: '551d11',
  basicConstraints: '551d13',
  extendedKeyUsage: '551d25',
  serverAuth: '2b06010505070301',
}

interface Subject {
  /** IPv4 addresses and ASCII DNS names. */
  hosts: readonly string[]
  /** 16 random bytes. */
  serial: Uint8Array
  nowMs: number
}

/** The certificate and its private key, in PEM. */
export function selfSigned({ hosts, serial, nowMs }: Subject): string {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const algorithm = sequence(oid('ecdsaWithSha256'))
  const name = sequence(der(0x31, sequence(oid('commonName'), der(0x0c, Buffer.from('potluck')))))
  // The validity begins a day early, for a phone whose clock is behind.
  const fromMs = nowMs - dayMs
  const extensions = sequence(
    extension('basicConstraints', sequence(), { isCritical: true }),
    // A bit string with only `digitalSignature` set.
    extension('keyUsage', der(0x03, Uint8Array.of(7, 0x80)), { isCritical: true }),
    extension('extendedKeyUsage', sequence(oid('serverAuth'))),
    extension('subjectAltName', sequence(...hosts.map(alternativeName))),
  )
  const signed = sequence(
    der(0xa0, der(0x02, Uint8Array.of(2))),
    // The serial number. A leading 1 makes it positive and free of leading zeros, whatever the random bytes are.
    der(0x02, Uint8Array.of(1), serial),
    algorithm,
    name,
    sequence(time(fromMs), time(fromMs + validDays * dayMs)),
    name,
    publicKey.export({ type: 'spki', format: 'der' }),
    der(0xa3, extensions),
  )
  const certificate = sequence(signed, algorithm, der(0x03, Uint8Array.of(0), sign('sha256', signed, privateKey)))
  const lines = certificate.toString('base64').replace(/.{1,64}/g, '$&\n')
  const key = privateKey.export({ type: 'pkcs8', format: 'pem' })
  return `-----BEGIN CERTIFICATE-----\n${lines}-----END CERTIFICATE-----\n${key}`
}

/** Encodes one DER value: tag, length and content. The content must be smaller than 64 KiB. */
function der(tag: number, ...parts: Uint8Array[]): Buffer {
  const content = Buffer.concat(parts)
  const { length } = content
  const size = length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff]
  return Buffer.concat([Uint8Array.of(tag, ...size), content])
}

const sequence = (...parts: Uint8Array[]): Buffer => der(0x30, ...parts)
const oid = (name: keyof typeof oids): Buffer => der(0x06, Buffer.from(oids[name], 'hex'))

function extension(name: keyof typeof oids, value: Buffer, { isCritical = false } = {}): Buffer {
  return sequence(oid(name), ...(isCritical ? [der(0x01, Uint8Array.of(0xff))] : []), der(0x04, value))
}

function alternativeName(host: string): Buffer {
  return isIPv4(host) ? der(0x87, Uint8Array.from(host.split('.'), Number)) : der(0x82, Buffer.from(host))
}

/** UTCTime until 2049, and GeneralizedTime after that. */
function time(atMs: number): Buffer {
  const digits = `${new Date(atMs).toISOString().slice(0, 19).replace(/\D/g, '')}Z`
  return digits < '2050' ? der(0x17, Buffer.from(digits.slice(2))) : der(0x18, Buffer.from(digits))
}
