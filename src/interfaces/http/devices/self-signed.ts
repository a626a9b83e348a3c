// Makes a self-signed X.509 certificate (RFC 5280) for an ECDSA P-256 key. Node.js can only read certificates, so the
// DER is written here. The certificate has what Apple requires of a TLS server: subject alternative names,
// `serverAuth`, and at most 825 days of validity.
import { generateKeyPairSync, sign } from 'node:crypto'
import { isIPv4 } from 'node:net'
import { dayMs } from '../../../base/quantities.ts'

const validDays = 820

/** The DER tags in use. From `version` on they are specific to their place in a certificate. */
const tags = {
  boolean: 0x01,
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  oid: 0x06,
  utf8String: 0x0c,
  utcTime: 0x17,
  generalizedTime: 0x18,
  sequence: 0x30,
  set: 0x31,
  version: 0xa0,
  extensions: 0xa3,
  dnsName: 0x82,
  ipAddress: 0x87,
}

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
  const commonName = sequence(oid('commonName'), der(tags.utf8String, Buffer.from('potluck')))
  const name = sequence(der(tags.set, commonName))
  // The validity begins a day early, for a phone whose clock is behind.
  const fromMs = nowMs - dayMs

  const extensions = sequence(
    extension('basicConstraints', sequence(), { isCritical: true }),
    // A bit string with only `digitalSignature` set.
    extension('keyUsage', der(tags.bitString, Uint8Array.of(7, 0x80)), { isCritical: true }),
    extension('extendedKeyUsage', sequence(oid('serverAuth'))),
    extension('subjectAltName', sequence(...hosts.map(alternativeName))),
  )

  const signed = sequence(
    der(tags.version, der(tags.integer, Uint8Array.of(2))),
    // The serial number. A leading 1 makes it positive and free of leading zeros, whatever the random bytes are.
    der(tags.integer, Uint8Array.of(1), serial),
    algorithm,
    name,
    sequence(time(fromMs), time(fromMs + validDays * dayMs)),
    name,
    publicKey.export({ type: 'spki', format: 'der' }),
    der(tags.extensions, extensions),
  )
  const signature = der(tags.bitString, Uint8Array.of(0), sign('sha256', signed, privateKey))
  const certificate = sequence(signed, algorithm, signature)

  const lines = certificate.toString('base64').replace(/.{1,64}/g, '$&\n')
  const key = privateKey.export({ type: 'pkcs8', format: 'pem' })
  return `-----BEGIN CERTIFICATE-----\n${lines}-----END CERTIFICATE-----\n${key}`
}

/** Encodes one DER value: tag, length and content. The content must be smaller than 64 KiB. */
function der(tag: number, ...parts: Uint8Array[]): Buffer {
  const content = Buffer.concat(parts)
  return Buffer.concat([Uint8Array.of(tag, ...lengthBytes(content.length)), content])
}

function lengthBytes(length: number): number[] {
  if (length < 0x80) return [length]
  if (length < 0x100) return [0x81, length]
  return [0x82, length >> 8, length & 0xff]
}

const sequence = (...parts: Uint8Array[]): Buffer => der(tags.sequence, ...parts)
const oid = (name: keyof typeof oids): Buffer => der(tags.oid, Buffer.from(oids[name], 'hex'))

function extension(name: keyof typeof oids, value: Buffer, { isCritical = false } = {}): Buffer {
  const content = der(tags.octetString, value)
  if (!isCritical) return sequence(oid(name), content)
  return sequence(oid(name), der(tags.boolean, Uint8Array.of(0xff)), content)
}

function alternativeName(host: string): Buffer {
  if (isIPv4(host)) return der(tags.ipAddress, Uint8Array.from(host.split('.'), Number))
  return der(tags.dnsName, Buffer.from(host))
}

/** UTCTime until 2049, and GeneralizedTime after that. */
function time(atMs: number): Buffer {
  const digits = `${new Date(atMs).toISOString().slice(0, 19).replace(/\D/g, '')}Z`
  if (digits < '2050') return der(tags.utcTime, Buffer.from(digits.slice(2)))
  return der(tags.generalizedTime, Buffer.from(digits))
}
