"""The schema of a class, its migrations, and the versions that calls and stored values state.

These rules apply to a call from another version of the class than the leader's:

- A call works if its arguments and result have not changed, also across a `Rename`.
- A wider type, or a further parameter with a default, is refused only if the call uses it.
- A record may be in a union on one side only. If its keys do not show its class, the leader asks the caller for the
  names of its classes. A caller or timer before release 2.2.0 has none, and is then refused.
- If only the leader knows a record's field, an argument gets that field's default. The call is refused if the default
  would replace stored data or reach a timer. An argument with a field that only the caller knows is refused.
- A call with a migrated record, or of a method that a `Convert` affects, is refused unless `affects` converts it.
- Without `affects`, the types decide. If the converting function takes and returns the same type, each call that
  passes, returns or raises that type is refused. All numbers count as one type.
"""
