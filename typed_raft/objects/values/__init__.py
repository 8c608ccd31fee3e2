"""The types of fields, arguments and results, and their JSON.

An object is stored in these keys:

| Key | Content |
|---|---|
| `object:CLASS:NAME` | A hash of the plain fields. `NAME` cannot contain `/` |
| `.../FIELD` | The hash of a `Map` |
| `.../FIELD/$order` | The index of a `SortedMap`, which only methods maintain |
| `.../$timers` | A hash of the timers, as JSON by ID. A user that may write it can run the object's commands |
| `.../$due` | A sorted set of their next attempts in Unix milliseconds, with `inf` for a failed one |
| `object:CLASS:/$paused` | The set of the objects that unfinished imports cover |

While `$paused` exists, the class is paused. If memory is short, it holds a digest of the objects' names.

A renamed field keeps its first name, and a new field that reuses the name gets a suffix such as `~2`. Copy or delete an
object's keys together, because the entries `$schema` and `$migration` in the first describe them all. `$schema` also
has a `Map`'s `former_keys` and `$literal` values, the `classes` of records outside unions, and digests of the
`defaults` of added fields. It describes each class of a recursive type with over 1,000 paths only once, as timers do.
A timer also has the `classes` of the records in its arguments. Values are JSON:

| Value | JSON |
|---|---|
| A time with a `ZoneInfo` | `"2027-03-27T09:00:00+01:00[Europe/Berlin]"`, then `[_fold=1]` if `fold` is 1 |
| A record in a union of records | `{"$type": "Card", ...}` |
| A pydantic model | Its fields by name, not by alias. `"$unset"` lists those that are not in `model_fields_set` |
| A `SecretStr` | `{"$secret": "text"}`. An argument may be a plain string, which is not masked |
| A stored value of a field that migration 2 has changed | `[ "v2",VALUE]`. Arguments and results have no such stamp |

Times in the result of an `OCALL` are in RFC 3339 format. If a tab character follows the JSON of the arguments, they
also name their zone, as in `2027-03-27T09:00:00+01:00[Europe/Berlin]`.
"""
