// The operation that creates a login link for the web page: for the user's browser on this machine, or to pair a
// device on the local network.
import { type OptionsOf, operation } from './operation.ts'
import { flag, list, nullable, type ObjectOf, object, optional, quantity, text, word } from './schema.ts'

const pairing = {
  otherUrls: list(text(), "the same pairing link at this machine's other addresses"),
  name: text('name of the access key that the device gets'),
  folders: nullable(list(text()), 'the folders that the device can use; null: all folders that are not private'),
  readOnly: flag(),
  expires: text('ISO 8601'),
  opens: word(['machine', 'home', 'everybody'], 'who can reach the listener, unless a firewall is in the way'),
  fingerprint: text('SHA-256 of the certificate'),
  selfSigned: flag('the peer made the certificate itself, so browsers warn about it'),
}
export type Pairing = ObjectOf<typeof pairing> & { url: string }

export const ui = operation({
  path: 'ui',
  summary: "Create a single-use login link for this peer's web page, or one that pairs a device, or end all logins",
  allows: 'manage',
  options: {
    pair: optional(
      flag('pair a device on the local network; the other options and result fields apply only to pairing'),
    ),
    name: optional(text("name of the device's access key; default: `phone`, with a number if that is taken")),
    folders: optional(
      list(text(), 'the folders that the device may use; default: those that exist now and are not private'),
    ),
    readOnly: optional(flag('the device cannot change anything')),
    validMs: optional(quantity('duration', 'how long the pairing link works, milliseconds; default: 10 minutes')),
    cancel: optional(text('a pairing link to end, unless it has been used; no new link is created')),
    logout: optional(flag("end every browser's login, and all unused login and pairing links; paired devices stay")),
  },
  result: object({
    url: text("after a logout, the page's address; empty if no page is served"),
    loggedOut: optional(flag()),
    otherUrls: optional(pairing.otherUrls),
    name: optional(pairing.name),
    folders: optional(pairing.folders),
    readOnly: optional(pairing.readOnly),
    expires: optional(pairing.expires),
    opens: optional(pairing.opens),
    fingerprint: optional(pairing.fingerprint),
    selfSigned: optional(pairing.selfSigned),
  }),
})
export type UiOptions = OptionsOf<typeof ui>
