// Redis OM, unmodified, on JSON and on hashes: each search must find every entity that has been saved.
import { deepEqual, equal } from 'node:assert/strict';
import { Repository, Schema } from 'redis-om';
import { connect, rounds } from './rounds.js';

const fields = {
  artist: { type: 'string' },
  title: { type: 'text' },
  year: { type: 'number', sortable: true },
  genres: { type: 'string[]' },
  live: { type: 'boolean' },
  released: { type: 'date' },
  studio: { type: 'point' },
};
const redis = await connect();
const repositories = ['JSON', 'HASH'].map((form) => new Repository(new Schema(form, fields, { dataStructure: form }), redis));
for (const albums of repositories) await albums.createIndex();

await rounds(async (n) => {
  for (const albums of repositories) {
    const album = {
      artist: `Band no. ${n}`,
      title: 'Butterflies are flying home',
      year: n,
      genres: ['rock & roll', `genre-${n}`],
      live: n % 2 === 0,
      released: new Date(n * 1_000),
      studio: { longitude: 24.94, latitude: 60.17 },
    };
    await albums.save('removed', album);
    await albums.remove('removed');
    await albums.save(`${n}`, album);
    const where = (field) => albums.search().where(field);
    deepEqual(Object.entries(await where('artist').equals(album.artist).return.first()).sort(), Object.entries(album).sort());
    equal(await where('title').matches('butterfly').return.count(), n);
    equal(await where('title').matchesExactly('flying home').return.count(), n);
    equal(await where('genres').contains('rock & roll').and('live').is.true().return.count(), Math.floor(n / 2));
    equal(await where('released').after(new Date(1_000)).return.count(), n - 1);
    equal(await where('year').is.not.between(2, n).or('genres').contains('none').return.count(), 1);
    equal(await where('studio').inRadius((circle) => circle.origin(25, 60.2).radius(10).kilometers).return.count(), n);
    equal((await albums.search().return.max('year')).year, n);
    equal((await albums.search().sortDescending('year').return.allIds({ pageSize: 7 })).at(-1), '1');
    equal(await albums.search().return.count(), n);
  }
});
