// Uploads, and the root CIDs that Kubo 0.40.1 stored for them with each query.

const pattern = (size) => Buffer.from(Array.from({ length: size }, (_, at) => (at * 7 + (at >> 9)) % 251))

export const tree = [
  ['top', undefined, { name: 'dir?mode=0750&mtime=1000' }],
  ['top/a b+ü.txt', 'hello\n', { name: 'file?mode=0600&mtime=2000&mtime-nsecs=5' }],
  ['top/empty', undefined],
  ['top/implied/large', pattern(300_000), { name: 'file?mode=040000755&mtime=-3' }],
  ['top/link', 'a b+ü.txt', { type: 'application/symlink', name: 'file?mode=0777&mtime=7' }],
  ['top/zero', ''],
]

/** Large enough to become a HAMT. */
export const wide = Array.from({ length: 300 }, (_, at) => [`wide/${'n'.repeat(900)}${at}`, `${at % 3}`])

export const treeCids = {
  '': 'QmYUYieJ8oAC2CtdeXQpfSWZWgZc8NjD4riMrysyp4f8QY',
  'cid-version=1': 'bafybeihts4dv5sgisoxcelgwpliepwzjriljlismjvcqu4w3nu6ffcqzcq',
  'raw-leaves=true': 'QmX4E3GBdVVF1P4LCMq8FD6xywNEQFTJB4kaBFAZ26vF4A',
  'cid-version=1&raw-leaves=false': 'bafybeihbygdei5z2r5ubegojmwvxr7mniipos4pynbqtjgrgzus7nyirri',
  'w=true': 'QmYnSMSpyDMHbYcuHBeFxMEUadPudgsLF4jgCuc5Js5TK9',
  'chunker=size-1000': 'QmShf2gWKm2a5VJ1o5GaHTgM3AQEcA6NzC6pTwf8z7CFDV',
  'chunker=size-5000&max-file-links=3': 'QmcsU5gktogmvuZuMwJ6xDi2mqUQHxZxs8DVwLittpxei8',
  'trickle=true': 'Qmf1mQVZyanPckiWqK1LSzU3iFLSdjFx7u7a3Hu3QurrhG',
  'trickle=true&chunker=size-2000&max-file-links=2&cid-version=1':
    'bafybeiduqd7ibr6nw662sc3amreebcnha5h43zrhwe4lvbsxjgszxj2lle',
  'hash=sha2-512':
    'bafybgqavz3rdtph6sf4km5pqoingzgmcxde6aieihtznagfireyb2rjochlkov5lxzwxsicsh3ziy4duqhunedtmgwxdl6ll6antmonfytf4q',
  'hash=sha3-256': 'bafybmib3yq7qhjwfb3qiksmosf6d3rygf3s5l5xeania35nxwnpmfbjpru',
  'hash=blake2b-256': 'bafykbzaced7j7koijuuf3a5oqyfoq5blmzgpijnjwpdf23ydzlyj57dvjx7oc',
  'hash=blake3': 'bafyb4igtjizpvvm3oddm3f5ohhaap55j5w7wcwd4kg633f5cnyljgmsbla',
  'inline=true': 'QmNzziuraR55NcWb4HD55NTwHtixzABHqZzNZNWbJBwF81',
  'inline=true&inline-limit=128&cid-version=1': 'bafybeih3ajfnm5gvp4xciqogpeftqvwdualzkk3wjcpphowy6khn7dobbq',
  'empty-dirs=false': 'QmT6NWzoqAco7nrsmBBwGYFL6GS3U9N2prXXRGo5AQuCpU',
  'mode=0644&mtime=9&mtime-nsecs=1&w=true': 'QmY1jPCxxHhDgdC2qLbSwLPFggJegWPMkgwrwZBPgRSCF5',
  'preserve-mode=true': 'QmPJx6vYpTBavCcT39JN2viiVxoFGhpA2A1po82CzodYrv',
  'preserve-mtime=true&cid-version=1': 'bafybeif7dcwtaqve5o3wfkuziilm5btmw22texopamvjs2uquaagsm6ynq',
  'preserve-mode=true&preserve-mtime=true&mode=256&trickle=true': 'QmNzCvvcJz6peGdwTqD98mDeAZZUTg8E9RUsuVZwVwSWBz',
}

export const wideCids = {
  '': 'QmQneBzyerYLSJxdFsMkBt7fQuipRfPtpWNLEAfaXdujCm',
  'cid-version=1&inline=true': 'bafybeiddv2ofbvryg5fw3ojmpijh6456gh2hdpzo5fqyvogbsckyhc4l2u',
  'mode=0700&hash=sha2-512':
    'bafybgqamg4b7yzpv2jskw7je55obejjtn5aoqbxru7z5bi7eoftloimoptlvmoangsjglbg4mh2grgyfaik7iblnzcj4xzdo67icg7kqqvuyq',
}
