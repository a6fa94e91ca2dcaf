"""Values on their way through JSON.

`write` gives a value's JSON, and a note with what JSON cannot say. `load` reads JSON by an annotation alone, and `read`
with the note. `trial` tries both in the sender, and compares with `same`.
"""
