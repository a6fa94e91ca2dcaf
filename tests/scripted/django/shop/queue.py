import ftqueue

app = ftqueue.App(name="shop")
