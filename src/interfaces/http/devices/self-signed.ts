// Makes a self-signed X.509 certificate (RFC 5280) for an ECDSA P-256 key. The certificate has what Apple requires of a
// TLS server: subject alternative names, `serverAuth`, and at most 825 days of validity.
//
// Import this module only when it is needed: its library is large, and needs `reflect-metadata` in the global `Reflect`.
import 'reflect-metadata'
import { KeyObject } from 'node:crypto'
import { isIPv4 } from 'node:net'
import {
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  type JsonGeneralName,
  KeyUsageFlags,
  KeyUsagesExtension,
  Name,
  SubjectAlternativeNameExtension,
  X509CertificateGenerator,
} from '@peculiar/x509'
import { dayMs } from '../../../base/quantities.ts'

const validDays = 820
const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' }

interface Subject {
  /** IPv4 addresses and ASCII DNS names. */
  hosts: readonly string[]
  /** 16 random bytes. */
  serial: Uint8Array
  nowMs: number
}

/** The certificate and its private key, in PEM. */
export async function selfSigned({ hosts, serial, nowMs }: Subject): Promise<string> {
  const keys = await crypto.subtle.generateKey(algorithm, true, ['sign', 'verify'])
  // The validity begins a day early, for a phone whose clock is behind.
  const fromMs = nowMs - dayMs

  const isCritical = true
  const extensions = [
    new BasicConstraintsExtension(false, undefined, isCritical),
    new KeyUsagesExtension(KeyUsageFlags.digitalSignature, isCritical),
    new ExtendedKeyUsageExtension([ExtendedKeyUsage.serverAuth]),
    new SubjectAlternativeNameExtension(
      hosts.map((value): JsonGeneralName => ({ type: isIPv4(value) ? 'ip' : 'dns', value })),
    ),
  ]

  const fields = {
    // A leading 1 makes the number positive and free of leading zeros, whatever the random bytes are.
    serialNumber: `01${Buffer.from(serial).toString('hex')}`,
    name: new Name([{ CN: [{ utf8String: 'potluck' }] }]),
    notBefore: new Date(fromMs),
    notAfter: new Date(fromMs + validDays * dayMs),
    signingAlgorithm: algorithm,
    keys,
    extensions,
  }
  // Name the implementation, because libp2p's TLS sets another as the library's default.
  const certificate = await X509CertificateGenerator.createSelfSigned(fields, crypto)

  const key = KeyObject.from(keys.privateKey).export({ type: 'pkcs8', format: 'pem' })
  return `${certificate.toString('pem')}\n${key}`
}
