"""The simplest replica that is correct without kills: 0000 always leads, and replies once a majority has a copy."""

from tests.simulator.replicas.beginners.replica import EVERYBODY, Message, Replica, run


class Primary(Replica):
    """There is no log and no election."""

    def __init__(self, *arguments) -> None:
        super().__init__(*arguments)
        self.leader = "0000"
        self.values: dict[object, object] = {}
        self.waiting: dict[object, Message] = {}
        self.copied: dict[object, set[object]] = {}

    def take(self, message: Message) -> None:
        match message["type"]:
            case "copy":
                self.send("0000", "copied", MID=message["MID"])
            case "copied":
                self.count(message)
            case "get" | "put" if self.name != "0000":
                self.answer(message, "redirect")
            case "get":
                self.answer(message, "ok", value=self.values.get(message["key"], ""))
            case "put":
                self.put(message)

    def put(self, request: Message) -> None:
        """Replicate a put."""
        self.waiting[request["MID"]] = request
        self.copied[request["MID"]] = {self.name}
        self.send(EVERYBODY, "copy", MID=request["MID"], key=request["key"], value=request["value"])

    def count(self, message: Message) -> None:
        """Count one more copy."""
        self.copied[message["MID"]].add(message["src"])
        if len(self.copied[message["MID"]]) == self.majority and message["MID"] in self.waiting:
            self.done(self.waiting.pop(message["MID"]))

    def done(self, request: Message) -> None:
        """Reply, now that a majority has it."""
        self.values[request["key"]] = request["value"]
        self.answer(request, "ok")


if __name__ == "__main__":
    run(Primary)
